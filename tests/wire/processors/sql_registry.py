"""SQL with a schema registry: columns that it has, and schemas that Millrace registers there."""

import base64
import json
import pathlib
import socket
import ssl
import subprocess
import sys
import typing

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import certificates
import harness
import schema_registry

ORDER = {"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"}, {"name": "customer", "type": "shop.Customer"},
    {"name": "note", "type": ["null", "string"], "default": None}]}
CUSTOMER = {"type": "record", "name": "Customer", "namespace": "shop", "fields": [{"name": "name", "type": "string"}]}
# What Confluent's serializer writes for id 21, the customer "ann" and no note, if the schema has the id 2.
RECORD = "00" "00000002" "2a" "06616e6e" "00"


def sql(broker: harness.Broker, text: str, check: bool = True, local: bool = False) -> typing.Any:
    place = () if local else ("--socket", str(broker.socket))
    return harness.millrace("sql", "--json", *place, text, broker=broker if local else None, check=check)


def rows(broker: harness.Broker, text: str, local: bool = False) -> list[typing.Any]:
    return harness.json_lines(sql(broker, text, local=local).stdout)


def refused(broker: harness.Broker, text: str, local: bool = False) -> str:
    done = sql(broker, text, check=False, local=local)
    assert done.returncode == 1, done
    return done.stderr.decode()


def values(broker: harness.Broker, topic: str) -> list[bytes]:
    """The values of a topic, in their order."""
    found = rows(broker, f"CREATE OR REPLACE STREAM bare (v BYTES) WITH (topic='{topic}', format='raw');"
                 " SELECT v FROM bare ORDER BY _offset")
    return [base64.b64decode(row["v"]) for row in found]


def add_orders(broker: harness.Broker, registry: schema_registry.Registry) -> None:
    """Let another program write a record with a schema that refers to another one."""
    registry.add("customer", CUSTOMER)
    assert registry.add("orders-value", ORDER, references=[
        {"name": "shop.Customer", "subject": "customer", "version": 1}]) == 2
    sql(broker, "CREATE STREAM bare (v BYTES) WITH (topic='orders', partitions=1, format='raw');"
        f" INSERT INTO bare VALUES (X'{RECORD}')")


def with_registry(registry: schema_registry.Registry, more: str = "", form: str = "avro") -> str:
    return f"WITH (format='{form}', registry='{registry.url}'{more})"


def test_columns_come_from_the_registry_and_stay_without_it() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        add_orders(broker, registry)
        expected = [{"id": 21, "customer": {"name": "ann"}, "note": None}]
        statements = [f"CREATE STREAM orders {with_registry(registry)}; SELECT * FROM orders",
                      f"CREATE STREAM again FROM TOPIC orders {with_registry(registry)}; SELECT * FROM again"]
        for local in (False, True):
            for statement in statements:
                assert rows(broker, statement, local) == expected, (local, statement)
            missing = refused(broker, f"CREATE STREAM nothing {with_registry(registry)}", local)
            assert f"the schema registry 127.0.0.1:{registry.port} has no subject nothing-value" in missing, missing
            assert "secret" not in missing.splitlines()[0], missing
        registry.stop()
        broker.restart()
        assert [row["name"] for row in rows(broker, "DESCRIBE orders")] == ["id", "customer", "note"]
        unread = refused(broker, "SELECT * FROM orders")
        assert f"the schema registry 127.0.0.1:{registry.port} cannot be read" in unread, unread
        registry.start()
        assert rows(broker, "SELECT * FROM orders") == expected


def test_inserted_rows_have_the_newest_schema_of_the_subject() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        add_orders(broker, registry)
        sql(broker, f"CREATE STREAM orders {with_registry(registry)};"
            " INSERT INTO orders (id, customer) VALUES (21, REGEXP_REPLACE('{\"name\":\"?\"}', '[?]', 'ann'))")
        assert values(broker, "orders") == [bytes.fromhex(RECORD)] * 2
        assert not any(request.startswith("POST") for request in registry.requests), registry.requests


def test_queries_register_the_schema_of_their_columns() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        sql(broker, "CREATE STREAM t (n BIGINT, s VARCHAR) WITH (partitions=1); INSERT INTO t VALUES (21, 'ann')")
        for form, value in ("avro", "022a" "0206616e6e"), ("protobuf", "00" "0815" "1203616e6e"):
            sql(broker, f"CREATE STREAM {form}_out {with_registry(registry, form=form)} AS SELECT n, s FROM t")
            assert len(registry.subjects[f"{form}_out-value"]) == 1, registry.subjects
            frame = b"\0" + registry.subjects[f"{form}_out-value"][0].to_bytes(4, "big")
            harness.wait_until(lambda form=form: values(broker, f"{form}_out"), what=f"the record in {form}")
            assert values(broker, f"{form}_out") == [frame + bytes.fromhex(value)]
            assert rows(broker, f"SELECT * FROM {form}_out") == [{"n": 21, "s": "ann"}]
        # A further column needs a new version. Old records can still be read.
        sql(broker, f"CREATE OR REPLACE STREAM avro_out {with_registry(registry)} AS SELECT n, s, n + 1 AS m FROM t;"
            " INSERT INTO t VALUES (22, 'bob')")
        assert len(registry.subjects["avro_out-value"]) == 2, registry.subjects
        harness.wait_until(lambda: len(values(broker, "avro_out")) == 2, what="the record of the new query")
        assert rows(broker, "SELECT m FROM avro_out ORDER BY n") == [{"m": None}, {"m": 23}]


def test_incompatible_schemas_are_refused_with_the_reason() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        add_orders(broker, registry)
        sql(broker, "CREATE STREAM t (n BIGINT)")
        for statement in (f"CREATE STREAM o {with_registry(registry, ', topic=' + repr('orders'))} AS SELECT n FROM t",
                          f"CREATE STREAM w (n BIGINT) {with_registry(registry, ', topic=' + repr('orders'))};"
                          " INSERT INTO w VALUES (1)",
                          "INSERT INTO w SELECT n FROM t"):
            reason = refused(broker, statement)
            assert "has answered 409: Schema being registered is incompatible with an earlier schema" in reason, reason
            assert "NAME_MISMATCH: expected: Order" in reason, reason
        assert rows(broker, "SHOW QUERIES") == []
        assert len(values(broker, "orders")) == 1


def test_a_running_query_waits_for_the_registry() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        sql(broker, "CREATE STREAM t (n BIGINT) WITH (partitions=1);"
            f"CREATE STREAM out {with_registry(registry)} AS SELECT n FROM t")
        registry.stop()
        broker.restart(crash=True)
        sql(broker, "INSERT INTO t VALUES (1), (2)")
        harness.wait_until(lambda: "cannot be read" in broker.log_text(), what="the log names the reason")
        assert "secret" not in broker.log_text()
        registry.start()
        harness.wait_until(lambda: rows(broker, "SELECT n FROM out ORDER BY n") == [{"n": 1}, {"n": 2}],
                           what="the query continues")
        assert len(registry.subjects["out-value"]) == 1, registry.subjects


def test_keys_come_from_their_subject_and_are_written_with_it() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        registry.add("users-key", {"type": "record", "name": "Key", "fields": [{"name": "id", "type": "int"}]})
        registry.add("users-value", CUSTOMER)
        sql(broker, f"CREATE TABLE users {with_registry(registry, ', key_format=' + repr('avro'))};"
            " INSERT INTO users VALUES (21, 'ann'), (21, 'bob')")
        assert rows(broker, "SELECT * FROM users") == [{"id": 21, "name": "bob"}]
        keys = rows(broker, "CREATE STREAM k (k BYTES KEY) WITH (topic='users'); SELECT DISTINCT k FROM k")
        assert [base64.b64decode(row["k"]).hex() for row in keys] == ["00" "00000001" "2a"]
        assert "replicas is larger" in refused(broker, "CREATE STREAM r (n BIGINT) WITH (replicas=3)")


def test_a_header_names_the_schema() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        registry.add("t-value", CUSTOMER)
        sql(broker, f"CREATE STREAM t {with_registry(registry, ', partitions=1')};"
            " CREATE STREAM out AS SELECT name FROM t")
        for tag in "\0\0\0\0\1", "\1" + "\0" * 15 + "\1":
            line = json.dumps({"value": "\6ann", "headers": {"__value_schema_id": tag}})
            harness.millrace("produce", "t", "-q", "-J", broker=broker, input=line)
        assert rows(broker, "SELECT * FROM t") == [{"name": "ann"}] * 2
        harness.wait_until(lambda: rows(broker, "SELECT * FROM out") == [{"name": "ann"}] * 2, what="both records")


def test_a_key_is_the_same_with_any_schema_id() -> None:
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        key = {"type": "record", "name": "Key", "fields": [{"name": "id", "type": "int"}]}
        registry.add("users-key", key)
        sql(broker, "CREATE TABLE users (id BIGINT PRIMARY KEY, name VARCHAR)"
            f" WITH (key_format='avro', registry='{registry.url}', partitions=1); CREATE STREAM s (id BIGINT);"
            " CREATE STREAM named AS SELECT name FROM s JOIN users ON users.id = s.id;"
            " CREATE TABLE copied AS SELECT * FROM users")
        assert registry.add("users-key", {**key, "doc": "a later version"}) == 2
        records = [{"key": "\0\0\0\0\1\2"}, {"key": "\0\0\0\0\2\2"},
                   {"key": "\2", "headers": {"__key_schema_id": "\0\0\0\0\2"}}]
        expected = []
        for record, name in zip(records, "abc"):
            line = json.dumps({**record, "value": {"name": name}})
            harness.millrace("produce", "users", "-q", "-J", broker=broker, input=line)
            sql(broker, "INSERT INTO s VALUES (1)")
            expected.append({"name": name})
            table = [{"id": 1, "name": name}]
            assert rows(broker, "SELECT * FROM users") == table
            harness.wait_until(lambda: rows(broker, "SELECT * FROM copied") == table, what="the copy")
            harness.wait_until(lambda: rows(broker, "SELECT * FROM named ORDER BY name") == expected, what="the join")


def test_a_registry_behind_a_proxy_or_with_a_private_authority() -> None:
    with certificates.Place() as place, schema_registry.Registry() as proxy, socket.socket() as unused:
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(place / "broker.pem")
        unused.bind(("127.0.0.1", 0))
        env = {"http_proxy": f"http://127.0.0.1:{proxy.port}", "no_proxy": "", "NO_PROXY": "", "https_proxy": "",
               "HTTPS_PROXY": ""}
        with harness.Broker(env=env) as broker, schema_registry.Registry(tls) as private:
            proxy.add("t-value", CUSTOMER)
            private.add("u-value", CUSTOMER)
            url = f"http://127.0.0.1:{unused.getsockname()[1]}"
            sql(broker, f"CREATE STREAM t WITH (format='avro', registry='{url}')")
            assert proxy.requests == [f"GET {url}/subjects/t-value/versions/latest"], proxy.requests
            for name in "other", "ca":
                trusted = f", registry_ca='{(place.path / f'{name}.pem').read_text()}'"
                done = sql(broker, f"CREATE STREAM u {with_registry(private, trusted)}", check=name == "ca")
                assert (b"certificate" in done.stderr) == (name == "other"), done


def test_a_silent_registry_does_not_stop_the_broker() -> None:
    with harness.Broker() as broker, socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        listener.settimeout(harness.WAIT_S)
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        sql(broker, f"CREATE STREAM w (n BIGINT) WITH (format='avro', registry='{url}'); CREATE STREAM t (n BIGINT)")
        waiting = [harness.spawn([harness.MILLRACE, "sql", "--socket", broker.socket, statement],
                                 stdout=subprocess.PIPE, stderr=subprocess.PIPE)
                   for statement in (f"CREATE STREAM c WITH (format='avro', registry='{url}')",
                                     "INSERT INTO w VALUES (1)",
                                     f"CREATE STREAM q WITH (format='avro', registry='{url}') AS SELECT n FROM t")]
        connections = [listener.accept()[0] for _ in waiting]
        assert rows(broker, "SELECT 1 AS n") == [{"n": 1}]
        assert [process.poll() for process in waiting] == [None] * 3, "they still wait"
        for connection in connections:
            connection.close()
        for process in waiting:
            _, errors = process.communicate(timeout=harness.WAIT_S)
            assert process.returncode == 1 and b"cannot be read" in errors, errors


def test_a_silent_registry_does_not_delay_the_end_of_the_broker() -> None:
    with harness.Broker() as broker, socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        listener.settimeout(harness.WAIT_S)
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        waiting = harness.spawn([harness.MILLRACE, "sql", "--socket", broker.socket,
                                 f"CREATE STREAM c WITH (format='avro', registry='{url}')"], stderr=subprocess.PIPE)
        with listener.accept()[0], harness.time_limit(5):
            assert broker.stop() == 0
        waiting.communicate(timeout=harness.WAIT_S)


if __name__ == "__main__":
    harness.main(globals())
