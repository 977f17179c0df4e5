# The numbers of shortest.c.
powers_of_ten = custom_target('powers_of_ten', output: 'powers_of_ten.h',
  command: [python, files('../../tools/generators/powers_of_ten.py'), '@OUTPUT@'],
  depend_files: files('../../tools/generators/powers_of_ten.py'))
