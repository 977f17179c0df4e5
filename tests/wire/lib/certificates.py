"""certificates.py - authorities and certificates for tests with TLS, and a broker that uses them."""

import pathlib
import ssl
import tempfile

import harness

CURVE = ["-pkeyopt", "ec_paramgen_curve:P-256"]


class Place:
    """A directory with two authorities, `ca` and `other`, and certificates that they have issued."""

    def __init__(self):
        self._directory = tempfile.TemporaryDirectory(prefix="millrace-tls-")
        self.path = pathlib.Path(self._directory.name)
        for name in ("ca", "other"):
            self.openssl("req", "-x509", "-newkey", "ec", *CURVE, "-nodes", "-subj", f"/CN={name}", "-keyout",
                         self / f"{name}.key", "-out", self / f"{name}.pem")
        self.issue("broker", "/O=Test/CN=broker")

    def __truediv__(self, name):
        return str(self.path / name)

    def openssl(self, *words):
        harness.run(["openssl", *words])

    def issue(self, name, subject, authority="ca"):
        """NAME.pem with a key and its certificate."""
        (self.path / "names").write_text("subjectAltName=IP:127.0.0.1\n")
        self.openssl("req", "-newkey", "ec", *CURVE, "-nodes", "-subj", subject, "-keyout", self / "key",
                     "-out", self / "request")
        self.openssl("x509", "-req", "-in", self / "request", "-CA", self / f"{authority}.pem", "-CAkey",
                     self / f"{authority}.key", "-CAcreateserial", "-extfile", self / "names", "-out", self / "own")
        both = (self.path / "key").read_text() + (self.path / "own").read_text()
        (self.path / f"{name}.pem").write_text(both)
        return self / f"{name}.pem"

    def issue_chain(self, name: str, count: int, size: int = 0) -> str:
        """NAME.pem with a key and `count` certificates below `ca`, each of which has `size` more bytes."""
        (self.path / "more").write_text(
            f"basicConstraints=CA:true\ncrlDistributionPoints=URI:http://pki.example/{'x' * size}\n")
        issuer, chain = "ca", ""
        for level in (f"{name}-{number}" for number in range(count)):
            self.openssl("req", "-newkey", "ec", *CURVE, "-nodes", "-subj", f"/CN={level}", "-keyout",
                         self / f"{level}.key", "-out", self / "request")
            self.openssl("x509", "-req", "-in", self / "request", "-CA", self / f"{issuer}.pem", "-CAkey",
                         self / f"{issuer}.key", "-extfile", self / "more", "-out", self / f"{level}.pem")
            issuer, chain = level, (self.path / f"{level}.pem").read_text() + chain
        (self.path / f"{name}.pem").write_text((self.path / f"{issuer}.key").read_text() + chain)
        return self / f"{name}.pem"

    def broker(self, **settings):
        """A broker with the listeners PLAINTEXT and SSL."""
        port, tls = harness.free_port(), harness.free_port()
        keys = {"listeners": f"PLAINTEXT://127.0.0.1:{port},SSL://127.0.0.1:{tls}",
                "ssl.keystore.location": self / "broker.pem", "ssl.truststore.location": self / "ca.pem"}
        keys.update((name.replace("_", "."), value) for name, value in settings.items())
        broker = harness.Broker(keys, port=port, start=False)
        broker.tls = tls
        return broker.start()

    def context(self, certificate=None, authority="ca"):
        context = ssl.create_default_context(cafile=self / f"{authority}.pem")
        if certificate:
            context.load_cert_chain(certificate)
        return context

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._directory.cleanup()
