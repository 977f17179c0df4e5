# `millrace bench`, a part of the program `millrace`. The histogram is in tools_text_lib, for its unit test.
tools_millrace_main += files('calls.c', 'command.c', 'consumer.c', 'load.c', 'producer.c', 'properties.c',
  'report.c', 'sasl.c', 'tls.c', 'topic.c')
