# The numbers of crc32c.c, all from one polynomial.
crc32c_tables = custom_target('crc32c_tables', output: 'crc32c_tables.h',
  command: [python, files('../../tools/generators/crc32c_tables.py'), '@OUTPUT@'],
  depend_files: files('../../tools/generators/crc32c_tables.py'))
