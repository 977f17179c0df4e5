# Clients in C, which the tests start.
client_programs = wire_programs + installed_programs + [wordcount, fail_call_shim]
foreach name : ['group_member', 'rdkafka_cases', 'rdkafka_copier', 'rdkafka_load', 'rdkafka_secure', 'rdkafka_token']
  client_programs += executable(name, name + '.c', dependencies: rdkafka_dep, build_by_default: false)
endforeach
