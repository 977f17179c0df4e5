#!/usr/bin/env python3
"""Plugins read and write records with millrace/formats.h as Python's json, fastavro and protobuf do."""

import base64
import datetime
import decimal
import functools
import importlib
import io
import json
import pathlib
import random
import sys
import tempfile
import uuid

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import processors
import pypi
import schema_registry

BOOL, NUMBER, TEXT, BINARY, TIME, ARRAY, OBJECT, INT, UINT, JSON, ANY = range(1, 12)
MISSING, NULL, EDATA = 20, 21, -20
COUNT = 3000 if harness.LONG else 100
DIRECTORY = tempfile.TemporaryDirectory()


@functools.cache
def library(name):
    sys.path.append(str(pypi.site_packages()))
    return importlib.import_module(name)


@functools.cache
def plugin():
    return processors.build("converting.c", DIRECTORY.name, "-O0")


def lines(records):
    """Return the input for records, which are values or pairs of a key and a value."""
    pairs = [record if isinstance(record, tuple) else (None, record) for record in records]
    return "".join(json.dumps({"key": key, **({"value_base64": base64.b64encode(value).decode()}
                                              if isinstance(value, bytes) else {"value": value})}) + "\n"
                   for key, value in pairs)


def result(record):
    """Return the value of an output record as bytes, and the reason of a dead letter as a text."""
    if record["topic"].endswith(".dead"):
        return next(header["value"] for header in record["headers"] if header["name"] == "millrace.reason")
    return base64.b64decode(record["value_base64"]) if "value_base64" in record else record["value"].encode()


def run(records, source, target, check):
    return harness.millrace("process", "test", plugin(), "-", "-q", "-c", f"from={source}", "-c", f"to={target}",
                            input=lines(records), check=check)


def convert(records, source="json", target="json"):
    found = [result(record) for record in harness.json_lines(run(records, source, target, True).stdout)]
    assert len(found) == len(records), found
    return found


def failure(records, source="json", target="json"):
    done = run(records, source, target, False)
    assert done.returncode == 1 and not done.stdout, done
    return done.stderr.decode()


def check_reads(value, source, reads):
    """Check (type, path, expected): the JSON of what is read, or the reason of the dead letter."""
    for read, found in zip(reads, convert([(f"{kind} {path}", value) for kind, path, _ in reads], source)):
        assert found == read[2], (read, found)


def random_text(dice):
    return "".join(dice.choice('ab "\\/\n\t\0\x1f\x7fé€\u2028😀,.[') for _ in range(dice.choice([0, 1, 5, 40])))


def random_integer(dice, bits=64):
    return dice.choice([0, -1, 2**(bits - 1) - 1, -2**(bits - 1), dice.randrange(-2**(bits - 1), 2**(bits - 1))])


def random_real(dice):
    return dice.choice([0.1, 5e-324, 1.7976931348623157e308, dice.uniform(-1, 1) * 10.0**dice.randrange(-30, 30)])


# ---- JSON ----------------------------------------------------------------------------------------

def random_json(dice, depth=0):
    kind = dice.randrange(7 if depth < 4 else 5)
    if kind == 5:
        return [random_json(dice, depth + 1) for _ in range(dice.randrange(5))]
    if kind == 6:
        return {random_text(dice): random_json(dice, depth + 1) for _ in range(dice.randrange(5))}
    return [None, dice.random() < 0.5, random_integer(dice), random_real(dice), random_text(dice)][kind]


def leaves(value, path=""):
    if isinstance(value, list):
        for index, item in enumerate(value):
            yield from leaves(item, f"{path}[{index}]")
    elif isinstance(value, dict):
        for name in filter(None, value):
            escaped = "".join("\\" * (c in "\\.[") + c for c in name)
            yield from leaves(value[name], f"{path}.{escaped}" if path else escaped)
    elif value is not None:
        yield path, value


def test_json_is_read_and_written_as_by_python():
    dice = random.Random(1)
    values = [random_json(dice) for _ in range(COUNT)]
    texts = [json.dumps(value, ensure_ascii=dice.random() < 0.5, indent=dice.choice([None, 1])) for value in values]
    assert [json.loads(text) for text in convert(texts)] == values
    kinds = {bool: BOOL, int: INT, float: NUMBER, str: TEXT}
    reads = [((f"{kinds[type(leaf)]} {path}", text), leaf)
             for value, text in zip(values, texts) for path, leaf in leaves(value)]
    for (record, leaf), found in zip(reads, convert([record for record, _ in reads])):
        assert type(leaf)(json.loads(found)) == leaf, (record, found)


def test_reads_tell_missing_from_null_from_wrong_types():
    value = (r'{"in":{"id":1},"note":"\"id\":2","\u0069d":9007199254740993,"twice":1,"twice":2,"none":null,"half":0.5,'
             r'"big":18446744073709551615,"huge":1e999,"text":"7","list":[1e3,[true]],"raw":"/w==","nan":"NaN",'
             r'"at":"2026-01-31T11:00:00.5+01:00"}')
    at = b'"2026-01-31T10:00:00.500Z"'
    check_reads(value, "json", [
        (INT, "id", b"9007199254740993"), (INT, "in.id", b"1"), (INT, "twice", b"2"), (INT, "list[0]", b"1000"),
        (UINT, "big", b"18446744073709551615"), (BOOL, "list[1][0]", b"true"), (BINARY, "raw", b'"/w=="'),
        (TIME, "at", at), (TIME, "twice", b'"1970-01-01T00:00:00.002Z"'), (NUMBER, "nan", b'"NaN"'),
        (JSON, "note", rb'"\"id\":2"'), (JSON, "huge", b"1e999"), (ARRAY, "list", b"[1e3,[true]]"),
        (INT, "Id", "the field 'Id' is missing"), (INT, "list[2]", "the field 'list[2]' is missing"),
        (INT, "none", "the field 'none' is null"), (INT, "none.id", "the field 'none.id' is missing"),
        (INT, "text", "the field 'text' is a text, not an integer"),
        (NUMBER, "text", "the field 'text' is a text, not a number"),
        (TEXT, "id", "the field 'id' is a number, not a text"),
        (BOOL, "in", "the field 'in' is an object, not a boolean"),
        (OBJECT, "list", "the field 'list' is an array, not an object"),
        (INT, "half.x", "the field 'half' is a number, not an object"),
        (INT, "[0]", "the value is an object, not an array"),
        (INT, "half", "the field 'half' is not an integer of 64 bits"),
        (INT, "big", "the field 'big' is not an integer of 64 bits"),
        (NUMBER, "huge", "the field 'huge' is too large"), (BINARY, "note", "the field 'note' is not base64"),
        (TIME, "note", "the field 'note' is not a time in ISO 8601 or in milliseconds")])
    found = convert([(f"?{INT} {path}", value) for path in ("id", "other", "none", "text")])
    assert list(map(int, found)) == [0, MISSING, NULL, EDATA], found


def test_malformed_json_is_rejected_with_the_cause():
    found = convert(['{"a":1,}', "", None, b'"\xff"', "[" * 65 + "]" * 65, "\ufeff{}\r\n", b"\0\0\0\0\7[]"])
    assert found == ["from: the value is not JSON: a name in quotes is expected, at byte 7",
                     "from: the value is not JSON: the text ends too early, at byte 0", "from: the value is null",
                     "from: the value is not UTF-8", "to: a value is nested too deeply", b"{}", b"[]"], found
    found = convert([b"\0\0\0\0\7[]", b"\0\0\0\0\6[]", "[]"], "json schema_id=7", "json schema_id=258")
    assert found == [b"\0\0\0\1\2[]", "from: the value has another schema than 7",
                     "from: the value does not begin with a schema id"], found


# ---- Avro ----------------------------------------------------------------------------------------

def avro_record(name, /, **fields):
    return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}


ORDER = avro_record(
    "Order", id="long", count="int", paid="boolean", weight="float", total="double", raw="bytes",
    note=["null", "string"], state={"type": "enum", "name": "State", "symbols": ["NEW", "SENT"]},
    items={"type": "array", "items": avro_record("Item", name="string")}, tags={"type": "map", "values": "long"},
    price={"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2},
    at={"type": "long", "logicalType": "timestamp-micros"}, day={"type": "int", "logicalType": "date"},
    token={"type": "string", "logicalType": "uuid"})
AVRO = f"avro schema={json.dumps(ORDER, indent=1)}"
EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.timezone.utc)


def to_avro(schema, value):
    data = io.BytesIO()
    library("fastavro").schemaless_writer(data, schema, value)
    return data.getvalue()


def random_order(dice):
    return {"id": random_integer(dice), "count": random_integer(dice, 32), "paid": dice.random() < 0.5,
            "weight": dice.uniform(-9, 9), "total": random_real(dice), "raw": dice.randbytes(dice.randrange(5)),
            "note": dice.choice([None, random_text(dice)]), "state": dice.choice(["NEW", "SENT"]),
            "items": [{"name": random_text(dice)} for _ in range(dice.randrange(3))],
            "tags": {random_text(dice): random_integer(dice) for _ in range(dice.randrange(3))},
            "price": decimal.Decimal(dice.randrange(-10**25, 10**25)).scaleb(-2),
            "at": EPOCH + datetime.timedelta(microseconds=dice.randrange(-10**15, 10**16)),
            "day": EPOCH.date() + datetime.timedelta(dice.randrange(-999, 99999)),
            "token": uuid.UUID(int=dice.getrandbits(128))}


def test_avro_is_read_and_written_as_by_fastavro():
    dice = random.Random(2)
    orders = [random_order(dice) for _ in range(COUNT)]
    schema = library("fastavro").parse_schema(ORDER)
    encoded = [to_avro(schema, order) for order in orders]
    texts = convert(encoded, AVRO)
    for order, text in zip(orders, texts):
        found = json.loads(text, parse_float=decimal.Decimal)
        assert all(found[name] == order[name] for name in ("id", "paid", "note", "state", "items", "tags", "price"))
        assert float(found["total"]) == order["total"] and base64.b64decode(found["raw"]) == order["raw"], found
        assert datetime.datetime.fromisoformat(found["at"].replace("Z", "+00:00")) == order["at"], found

    def decoded(records):
        return [library("fastavro").schemaless_reader(io.BytesIO(data), schema) for data in records]
    assert decoded(convert(texts, target=AVRO)) == decoded(encoded)


def test_fields_of_avro():
    order = {**random_order(random.Random(3)), "id": 2**63 - 1, "count": -1, "weight": 0.1, "total": float("inf"),
             "raw": b"\xff", "note": None, "state": "SENT", "items": [{"name": "a"}, {"name": "é"}], "tags": {"a.b": 5},
             "price": decimal.Decimal("12.50"), "at": EPOCH + datetime.timedelta(microseconds=1500), "day": 1}
    data = to_avro(ORDER, order)
    check_reads(data, AVRO, [
        (INT, "id", b"9223372036854775807"), (UINT, "id", b"9223372036854775807"), (NUMBER, "count", b"-1"),
        (NUMBER, "weight", b"0.1"), (NUMBER, "total", b'"Infinity"'), (BINARY, "raw", b'"/w=="'),
        (TEXT, "state", b'"SENT"'), (TEXT, "items[1].name", '"é"'.encode()), (INT, "tags.a\\.b", b"5"),
        (NUMBER, "price", b"12.5"), (JSON, "price", b"12.50"), (JSON, "items[0]", b'{"name":"a"}'),
        (TIME, "at", b'"1970-01-01T00:00:00.001Z"'), (TEXT, "at", b'"1970-01-01T00:00:00.001500Z"'),
        (TIME, "day", b'"1970-01-02T00:00:00.000Z"'), (TEXT, "token", f'"{order["token"]}"'.encode()),
        (TEXT, "note", "the field 'note' is null"), (INT, "tags.b", "the field 'tags.b' is missing"),
        (TEXT, "raw", "the field 'raw' is binary, not a text"), (INT, "at", b"1500"),
        (UINT, "count", "the field 'count' is not an unsigned integer of 64 bits"),
        (INT, "price", "the field 'price' is not an integer of 64 bits")])
    assert convert([data[:-1], data + b"\0"], AVRO) == ["from: the value does not fit the schema"] * 2
    assert "not UTF-8" in convert([(f"{TEXT} ", b"\2\xff")], 'avro schema="string"')[0]
    found = convert(['{"n":2147483648}', "{}", '{"n":1,"m":2}'],
                    target=f"avro schema={json.dumps(avro_record('R', n='int'))}")
    assert found == ["to: the field 'n' must be an integer of 32 bits, not 2147483648",
                     "to: the field 'n' is missing and has no default", "to: the field 'm' is not in the schema"], found


def avro_of(schema, options=""):
    return f"avro {options} schema={json.dumps(schema)}"


def logical(kind, name):
    return {"type": kind, "logicalType": name}


def test_avro_is_framed_only_if_the_setting_says_so():
    schema = avro_record("R", id="long", xs={"type": "array", "items": "int"})
    both = to_avro(schema, {"id": 0, "xs": [4, 3, 2, 5]})
    found = convert([both, b"\0\0\0\0\7\2\0"], avro_of(schema))
    assert found[0] == b'{"id":0,"xs":[4,3,2,5]}' and "add framed=true" in found[1], found
    assert convert([both], avro_of(schema, "framed=true")) == [b'{"id":5,"xs":[]}']


def test_integers_are_in_the_unit_of_the_schema():
    for kind, name, numbers in (("int", "date", [19000, -1]), ("int", "time-millis", [0, 86399999]),
                                ("long", "time-micros", [86399999999]), ("long", "timestamp-millis", [-1]),
                                ("long", "timestamp-micros", [1700000000123456, -1, -2**63, 2**63 - 1]),
                                ("long", "timestamp-nanos", [1700000000123456789])):
        records, setting = [to_avro(kind, number) for number in numbers], avro_of(logical(kind, name))
        assert list(map(int, convert([(f"{INT} ", data) for data in records], setting))) == numbers, name
        assert convert([(f"{INT} ", data) for data in records], setting, setting) == records, name
    assert convert(['"19000"'], target=avro_of(logical("int", "date"))) == [to_avro("int", 19000)]


def test_times_and_bytes_keep_their_types():
    ms, pair = 1700000000123, {"type": "fixed", "name": "Pair", "size": 2}
    for kind, value, schema, expected in (
            (TIME, ms, "long", to_avro("long", ms)), (TIME, ms, logical("int", "date"), to_avro("int", 19675)),
            (TIME, 5, logical("long", "time-micros"), to_avro("long", 5000)),
            (TIME, ms, ["null", "string", "long"], b"\4" + to_avro("long", ms)),
            (TIME, 5, [logical("int", "date"), logical("long", "timestamp-micros")], b"\2" + to_avro("long", 5000)),
            (BINARY, "aGk=", ["string", "bytes"], b"\2\4hi"), (BINARY, "", ["string", "bytes"], b"\2\0"),
            (TEXT, "aGk=", ["bytes", "string"], b"\2\x08aGk="), (BINARY, "aGk=", [pair, "bytes"], b"\0hi"),
            (BINARY, "aA==", [pair, "bytes"], b"\2\2h"),
            (BINARY, "1234", "long", "to: the record can't hold these bytes")):
        found = convert([(f"{kind} ", json.dumps(value))], target=avro_of(schema))
        assert found == [expected], (schema, found)
    check_reads(to_avro("long", 5999), avro_of(logical("long", "time-micros")),
                [(TIME, "", b'"1970-01-01T00:00:00.005Z"')])
    wrapper = 'protobuf message=W schema=syntax = "proto3"; import "google/protobuf/timestamp.proto"; '
    wrapper += "message W { int64 ms = 1; google.protobuf.Timestamp at = 2; }"
    assert convert([("!time", "{}")], target=wrapper) == [b"\x08\x05"]
    check_reads(b"\x12\2\x08\2", wrapper, [(INT, "at", b"2000")])
    check_reads(b"\x12\2\x10\1", wrapper, [(INT, "at", "the field 'at' is not an integer of 64 bits")])


def test_floats_are_exact_integers():
    check_reads(to_avro("float", 2.0**31), avro_of("float"),
                [(kind, "", b"2147483648") for kind in (INT, UINT, NUMBER)])
    numbers = [2.0**62, -2.0**63, 2.0**63, 0.5, float("nan")]
    found = convert([(f"{INT} ", to_avro("double", x)) for x in numbers], avro_of("double"))
    assert found == [b"%d" % 2**62, b"%d" % -2**63] + ["the value is not an integer of 64 bits"] * 3, found
    check_reads(to_avro("double", 2.0**63), avro_of("double"), [(UINT, "", b"%d" % 2**63)])
    assert convert([(f"{NUMBER} ", str(2**62))], target=avro_of("long")) == [to_avro("long", 2**62)]


def test_logical_types_are_checked():
    for schema, texts, expected in ((logical("string", "uuid"), ['"x"', '""'], "must be a UUID"),
                                    (logical("int", "time-millis"), ["86400000", "-1"], "within a day"),
                                    (logical("long", "time-micros"), ["86400000000"], "within a day")):
        assert all(expected in str(found) for found in convert(texts, target=avro_of(schema))), schema


# ---- Protobuf ------------------------------------------------------------------------------------

PROTO = """syntax = "proto3";
message Item { string name = 1; }
message Order { sint64 id = 1; uint64 serial = 2; double total = 3; bytes raw = 4; Item first = 5;
                repeated Item items = 6; repeated int32 sizes = 7; map<int32, string> notes = 8; }"""
DESCRIPTOR = """name: "order.proto" syntax: "proto3"
message_type { name: "Item" field { name: "name" number: 1 type: TYPE_STRING } }
message_type { name: "Order"
  field { name: "id" number: 1 type: TYPE_SINT64 } field { name: "serial" number: 2 type: TYPE_UINT64 }
  field { name: "total" number: 3 type: TYPE_DOUBLE } field { name: "raw" number: 4 type: TYPE_BYTES }
  field { name: "first" number: 5 type: TYPE_MESSAGE type_name: ".Item" }
  field { name: "items" number: 6 type: TYPE_MESSAGE type_name: ".Item" label: LABEL_REPEATED }
  field { name: "sizes" number: 7 type: TYPE_INT32 label: LABEL_REPEATED }
  field { name: "notes" number: 8 type: TYPE_MESSAGE type_name: ".Order.NotesEntry" label: LABEL_REPEATED }
  nested_type { name: "NotesEntry" options { map_entry: true }
    field { name: "key" number: 1 type: TYPE_INT32 } field { name: "value" number: 2 type: TYPE_STRING } } }"""
PROTOBUF = f"protobuf message=Order schema={PROTO}"


def test_protobuf_is_read_and_written_as_by_googles_library():
    file = library("google.protobuf.descriptor_pb2").FileDescriptorProto()
    library("google.protobuf.text_format").Parse(DESCRIPTOR, file)
    order_type = library("google.protobuf.message_factory").GetMessages([file])["Order"]
    dice = random.Random(4)
    orders = [order_type()] + [order_type(
        id=random_integer(dice), serial=random_integer(dice) % 2**64, total=random_real(dice), raw=dice.randbytes(2),
        first=dice.choice([None, {}, {"name": "x"}]), items=[{"name": random_text(dice)}] * dice.randrange(3),
        sizes=[random_integer(dice, 32) for _ in range(dice.randrange(3))],
        notes={random_integer(dice, 32): random_text(dice) for _ in range(dice.randrange(3))}) for _ in range(COUNT)]
    texts = convert([order.SerializeToString() for order in orders], PROTOBUF)
    assert [library("google.protobuf.json_format").Parse(text, order_type()) for text in texts] == orders
    assert [order_type.FromString(data) for data in convert(texts, target=PROTOBUF)] == orders

    data = order_type(serial=2**64 - 1, sizes=[1, -2], notes={-7: "a"}).SerializeToString()
    check_reads(data, PROTOBUF, [
        (UINT, "serial", b"18446744073709551615"), (INT, "id", b"0"), (INT, "sizes[1]", b"-2"), (BINARY, "raw", b'""'),
        (TEXT, "notes.-7", b'"a"'), (OBJECT, "first", "the field 'first' is null"),
        (INT, "serial", "the field 'serial' is not an integer of 64 bits")])
    framed = PROTOBUF.replace(" ", " schema_id=9 ", 1)
    assert convert([b"\x08\x02"], PROTOBUF, framed) == [b"\0\0\0\0\x09\2\2\x08\x02"]  # with the indexes [1]
    check_reads(b"\0\0\0\0\x09\2\2\x08\x02", framed, [(INT, "id", b"1")])


# ---- registries, and all places where a task runs ------------------------------------------------

OLD, NEW = avro_record("User", id="int"), avro_record("User", id="long", name="string")


def framed_avro(number, schema, value):
    return b"\0" + number.to_bytes(4, "big") + to_avro(schema, value)


def test_records_name_their_schemas_in_a_registry():
    with schema_registry.Registry() as registry:
        records = [framed_avro(registry.add("in-value", OLD), OLD, {"id": 1}),
                   framed_avro(registry.add("in-value", NEW), NEW, {"id": 2, "name": "ann"})]
        avro = f"avro registry={registry.url}"
        found = convert([*records, b"\0\0\0\0\x09\2"], avro)
        assert found[:2] == [b'{"id":1}', b'{"id":2,"name":"ann"}'] and "404" in found[2], found
        reader = avro_record("User", id="double", name="string")
        reader["fields"][1]["default"] = "nobody"
        found = convert(records, avro, f"{avro} subject=out-value schema={json.dumps(reader)}")
        assert found == [framed_avro(3, reader, {"id": 1, "name": "nobody"}),
                         framed_avro(3, reader, {"id": 2, "name": "ann"})], found
        assert registry.subjects["out-value"] == [3]
        assert convert(records[:1], f"{avro} schema={json.dumps(reader)}") == [b'{"id":1,"name":"nobody"}']
        assert convert(records[1:], avro, f"{avro} subject=in-value") == records[1:]
        assert convert(records[:1], avro, f"{avro} schema_id=1") == records[:1]
        assert "give a schema_id, or a registry and a subject" in failure(records, avro, avro)


def test_in_a_broker_and_on_a_cluster():
    with harness.Broker() as broker, schema_registry.Registry() as registry:
        record = framed_avro(registry.add("in-value", OLD), OLD, {"id": 1})
        harness.millrace("topics", "create", "in", broker=broker)
        harness.millrace("produce", "in", "-J", "-q", broker=broker, input=lines([record]))
        known, remote = f"avro schema_id=1 schema={json.dumps(OLD)}", f"avro registry={registry.url}"

        def outputs(topic):
            found = harness.millrace("consume", topic, "--json", broker=broker).stdout
            return [result(one) for one in harness.json_lines(found)]
        for topic, source, more in (("worker", known, []), ("cluster", remote, ["-b", broker.bootstrap])):
            harness.millrace("process", "run", plugin(), "--until-end", "-c", f"from={source}",
                             "-c", f"output.out={topic}", *more, broker=broker)
            assert outputs(topic) == [b'{"id":1}'], topic
        refused = processors.load(broker, plugin(), "p", check=False, **{"from": remote})
        assert refused.returncode == 1 and b"from: a worker process can't reach a registry" in refused.stderr, refused

        registry.stop()  # no record is rejected for this
        processors.load(broker, plugin(), "p", "--trusted", **{"from": remote})
        harness.wait_until(lambda: "cannot be read" in broker.log_text(), what="the retry")
        registry.start()
        assert harness.wait_until(lambda: outputs("out"), what="the record") == [b'{"id":1}']
        shown = harness.millrace("process", "show", "p", "--json", broker=broker).stdout.decode()
        assert "secret" not in shown + broker.log_text(), shown


# ---- mistakes ------------------------------------------------------------------------------------

def test_wrong_settings_are_refused():
    for source, message in (("xml", "expected json, avro or protobuf, not 'xml'"), ("avro", "needs schema=TEXT"),
                            ("json id=1", "not 'id=1'"), ("avro schema={", "the schema is not valid"),
                            ("json schema_id=-1", "a schema_id from 0"), ("json registry=host", "must begin with http"),
                            (PROTOBUF.replace("Order", "Other", 1), "the schema has no message Other")):
        assert message in failure([], source), source


def test_wrong_calls_stop_the_processor():
    for key, message in (("!stale", "used after the next mr_read"), ("!key", "'other' is not declared"),
                         ("!name", "an item of an array has no name"), ("!open", "lacks its mr_write_end"),
                         ("!end", "has nothing to end"), (f"?{INT} a..b", "'a..b' is not a path"),
                         (f"?{INT} a[", "'a[' is not a path"), (f"?{INT} a\\", "is not a path")):
        assert message in failure([(key, "{}")]), key


def test_a_rejected_record_leaves_nothing_behind():
    found = convert([("!each", "1"), ("!text", "1"), ("!json", "1"), ("!leave", "1"), "[2]"])
    assert found == ["the value is a number, not an array or an object", "to: a value is not UTF-8",
                     "to: a value is not JSON", "the value is a number, not an object", b"[2]"], found


if __name__ == "__main__":
    harness.main(globals())
