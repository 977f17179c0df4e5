# What `meson install` adds to the man page and the headers. No installed file contains its own path, so the tree can be
# moved to another prefix.
share = get_option('datadir')
installed_programs = [millrace_exe, millrace_client_exe, millrace_library, millrace_archive] + example_modules

# The completions are made from `millrace --help`, so the program must run on this machine.
if not meson.is_cross_build()
  installed_programs += custom_target('completions', output: ['millrace', '_millrace', 'millrace.fish'],
    command: [python, files('../generators/completions.py'), millrace_exe, '@OUTPUT@'], depends: millrace_client_exe,
    install: true, install_dir: [share / 'bash-completion/completions',
      share / 'zsh/site-functions', share / 'fish/vendor_completions.d'])
endif
install_data('server.properties', install_dir: share / 'doc/millrace')
install_data('../metrics/alerts.yml', '../metrics/dashboard.json', install_dir: share / 'millrace')
install_data('millrace.service', 'millrace-processor@.service',
  install_dir: get_option('prefix') / 'lib/systemd/system')

# All that is built for `meson install --no-rebuild`. Without that option, Meson before 1.7 also builds the tests.
alias_target('programs', installed_programs)
