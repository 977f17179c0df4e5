# The schema text becomes structs and tables: "protocol/kafka/messages.h", in the build directory.
generate = files('../../tools/generators/generate.py')
messages = custom_target('messages', input: 'messages.schema', output: ['messages.h', 'messages.c'],
  command: [python, generate, '@INPUT@', '@OUTPUT0@', '@OUTPUT1@'], depend_files: generate)
