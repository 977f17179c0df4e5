"""A schema registry on this machine, with the part of Confluent's HTTP API that Millrace uses.

A subject takes a new Avro schema only if its record has the same name, and new fields have a default: so a part of the
rules that a real registry has. A schema of Protobuf is always taken.
"""

import http.server
import json
import ssl
import threading
import typing
import urllib.parse
import uuid

CONTENT_TYPE = "application/vnd.schemaregistry.v1+json"


def _conflict(old: dict[str, typing.Any], new: dict[str, typing.Any]) -> typing.Optional[str]:
    """Why readers with the new Avro schema can't read what was written with the old one."""
    if old["name"] != new["name"]:
        return f"NAME_MISMATCH: expected: {old['name']}"
    known = {field["name"] for field in old["fields"]}
    missing = [field["name"] for field in new["fields"] if field["name"] not in known and "default" not in field]
    return f"READER_FIELD_MISSING_DEFAULT_VALUE: {missing[0]}" if missing else None


class Registry:
    """Use it as a context. `requests` has the method and the path of each request."""

    def __init__(self, tls: typing.Optional[ssl.SSLContext] = None) -> None:
        self.tls = tls
        self.schemas: list[dict[str, typing.Any]] = []  # the id of the first one is 1
        self.subjects: dict[str, list[int]] = {}
        self.requests: list[str] = []
        self.port = 0
        self.server: typing.Optional[http.server.ThreadingHTTPServer] = None

    @property
    def url(self) -> str:
        return f"http{'s' if self.tls else ''}://me:secret@127.0.0.1:{self.port}"

    def add(self, subject: str, schema: typing.Any, kind: str = "AVRO",
            references: typing.Sequence[dict[str, typing.Any]] = ()) -> int:
        """Add a version, and return the id of its schema."""
        text = schema if isinstance(schema, str) else json.dumps(schema)
        entry = {"schemaType": kind, "schema": text, "references": list(references)}
        if entry not in self.schemas:
            self.schemas.append(entry)
        number = self.schemas.index(entry) + 1
        versions = self.subjects.setdefault(subject, [])
        if number not in versions:
            versions.append(number)
        return number

    def _get(self, words: list[str]) -> tuple[int, dict[str, typing.Any]]:
        if words[:2] == ["schemas", "guids"]:  # here, a GUID is the id as a number of 128 bits
            words = ["schemas", "ids", str(uuid.UUID(words[2]).int)]
        if words[:2] == ["schemas", "ids"] and int(words[2]) <= len(self.schemas):
            return 200, self.schemas[int(words[2]) - 1]
        if words[0] != "subjects" or words[1] not in self.subjects:
            return 404, {"error_code": 40401, "message": f"Subject '{words[1]}' not found."}
        versions = self.subjects[words[1]]
        version = len(versions) if words[3] == "latest" else int(words[3])
        number = versions[version - 1]
        return 200, {"subject": words[1], "version": version, "id": number, **self.schemas[number - 1]}

    def _post(self, words: list[str], sent: dict[str, typing.Any]) -> tuple[int, dict[str, typing.Any]]:
        subject, kind = words[1], sent.get("schemaType", "AVRO")
        entry = {"schemaType": kind, "schema": sent["schema"], "references": sent.get("references", [])}
        versions = self.subjects.get(subject, [])
        if kind == "AVRO" and versions and entry not in self.schemas:
            conflict = _conflict(json.loads(self.schemas[versions[-1] - 1]["schema"]), json.loads(sent["schema"]))
            if conflict:
                return 409, {"error_code": 409, "message": "Schema being registered is incompatible with an earlier "
                             f"schema for subject \"{subject}\", details: {conflict}"}
        return 200, {"id": self.add(subject, sent["schema"], kind, entry["references"])}

    def start(self) -> "Registry":
        """Answer on the port of the last start, or on a free one."""
        registry = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def answer(self, code: int, body: dict[str, typing.Any]) -> None:
                data = json.dumps(body).encode()
                self.send_response(code)
                self.send_header("Content-Type", CONTENT_TYPE)
                self.send_header("Content-Length", str(len(data)))
                self.end_headers()
                self.wfile.write(data)

            def words(self) -> list[str]:
                registry.requests.append(f"{self.command} {self.path}")
                path = urllib.parse.urlsplit(self.path).path  # as a proxy, it gets the whole URL
                return [urllib.parse.unquote(word) for word in path.strip("/").split("/")]

            def do_GET(self) -> None:
                self.answer(*registry._get(self.words()))

            def do_POST(self) -> None:
                words = self.words()
                sent = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                self.answer(*registry._post(words, sent))

            def log_message(self, *_: typing.Any) -> None:
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", self.port), Handler)
        if self.tls:
            self.server.socket = self.tls.wrap_socket(self.server.socket, server_side=True)
        self.port = self.server.server_address[1]
        threading.Thread(target=self.server.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def stop(self) -> None:
        if self.server:
            self.server.shutdown()
            self.server.server_close()
            self.server = None

    def __enter__(self) -> "Registry":
        return self.start()

    def __exit__(self, *_: typing.Any) -> None:
        self.stop()
