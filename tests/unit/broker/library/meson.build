# The linker replaces the functions that allocate memory, so that the test can let them fail.
if criterion_dep.found()
  test_alone = executable('test_alone', 'test_alone.c', dependencies: [broker_dep, library_headers_dep, criterion_dep],
    include_directories: root_include, override_options: ['optimization=0'],
    c_args: ['-Wno-conversion', '-Wno-sign-compare'],
    link_args: ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc'], build_by_default: false)
  test('alone', test_alone, suite: ['unit', 'sanitized'], protocol: 'tap', args: ['--tap', '--jobs', '1'],
    timeout: 600)
endif
