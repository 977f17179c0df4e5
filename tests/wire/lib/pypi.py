"""pypi.py - a virtual environment in the build directory with pytest, DuckDB, Avro, Protobuf and Kafka clients."""

import fcntl
import sys

import harness

PACKAGES = ["confluent-kafka==2.16.1", "kafka-python==3.0.12", "aiokafka==0.14.0", "pytest==9.2.0", "duckdb==1.5.5"]
PACKAGES += ["fastavro==1.14.0", "protobuf==7.37.1"]
PACKAGES += ["duckdb-extension-tpch==1.5.5"] * harness.LONG
VENV = harness.BUILD / ("wire-venv-long" if harness.LONG else "wire-venv")


def venv_python():
    """Return the Python interpreter of the environment; raise Skip where the packages cannot be installed."""
    with open(VENV.with_suffix(".lock"), "w") as lock:  # tests run in parallel, and the first one installs
        fcntl.flock(lock, fcntl.LOCK_EX)
        return installed_python()


def site_packages():
    """Return the directory of the installed packages."""
    (packages,) = (venv_python().parents[1] / "lib").glob("python*/site-packages")
    return packages


def installed_python():
    python, mark = VENV / "bin" / "python", VENV / "installed"
    if mark.exists() and mark.read_text() == " ".join(PACKAGES):
        return python
    made = harness.run([sys.executable, "-m", "venv", "--clear", VENV], check=False, timeout_s=120)
    if made.returncode:
        raise harness.Skip("python3 -m venv does not work here: tools/install")
    done = harness.run([python, "-m", "pip", "install", "-q", "--disable-pip-version-check", "--retries", "1",
                        "--timeout", "10", "--only-binary", ":all:", *PACKAGES], check=False, timeout_s=180)
    if done.returncode:
        reason = done.stderr.decode(errors="replace").strip().splitlines()[-1:]
        raise harness.Skip(f"{' and '.join(PACKAGES)} cannot be installed: {''.join(reason)[:200]}")
    mark.write_text(" ".join(PACKAGES))
    return python
