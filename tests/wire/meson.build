# Tests against a real broker process. lib/ is what they import; each also runs by hand, see lib/harness.py. They start
# before the tests without processes (priority), because they often wait, and run beside each other.
wire_env = ['MILLRACE_BUILD=' + meson.project_build_root()]
wire_programs = [millrace_exe, millrace_client_exe, hashtags]

subdir('faults')
subdir('clients')

# What Apache Kafka answered to thousands of requests, recorded by oracle/oracle.py.
test('oracle', python, args: files('oracle/replay.py'), suite: 'wire', protocol: 'tap', env: wire_env,
  depends: wire_programs, timeout: 300, priority: 1)

test('released', python, args: files('faults/released.py'), suite: 'long', protocol: 'tap', env: wire_env,
  depends: wire_programs + installed_programs, timeout: 900, priority: 1)
