"""sasl_ssl.py - Java and librdkafka over SASL_SSL with each mechanism, through a new certificate and a kill -9.

other_clients.py does the same with the clients of other languages.
"""

import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "lib"))
import harness
import jvm
import secure_clients

LIBRDKAFKA = harness.BUILD / "tests" / "wire" / "clients" / "rdkafka_secure"


def run(program):
    with secure_clients.secure_broker() as secure:
        secure_clients.run(secure, secure_clients.start_all(secure, program))


def test_librdkafka():
    run([LIBRDKAFKA])


@harness.unsanitized
def test_java_client():
    run(jvm.program("SecureFlows"))


if __name__ == "__main__":
    harness.main(globals())
