"""preload.py - load fail_call.c below a broker: calls on files fail or wait, and the wall clock jumps."""

import pathlib
import struct

import harness

SHIM = harness.BUILD / "tests" / "wire" / "faults" / "libfail_call.so"
WALL_AT = 16 + 240
HOLD_AT, HELD_AT, STATE_SIZE = WALL_AT + 8, WALL_AT + 16, WALL_AT + 24


def need():
    """Raise Skip if the library is missing. Its tests are @unsanitized: a sanitizer intercepts the same calls."""
    if not SHIM.exists():
        raise harness.Skip(f"{SHIM} is not built")


class Shim:
    """The environment of a broker whose call number `at` fails with `error`."""

    def __init__(self, directory, at, error, calls=None):
        self.path = pathlib.Path(directory) / "state"
        self.path.write_bytes(bytes(STATE_SIZE))
        self.env = {"LD_PRELOAD": str(SHIM), "FAIL_DIR": str(pathlib.Path(directory) / "data"),
                    "FAIL_AT": str(at), "FAIL_WITH": error, "FAIL_STATE": str(self.path)}
        if calls:
            self.env["FAIL_CALLS"] = calls

    def _set(self, at, number):
        with open(self.path, "r+b") as file:
            file.seek(at)
            file.write(struct.pack("=q", number))

    def set_wall(self, seconds):
        """Set the wall clock that many seconds ahead."""
        self._set(WALL_AT, seconds)

    def hold_reads(self, hold):
        """Make reads of segments wait, or let them continue."""
        self._set(HOLD_AT, hold)

    def held_reads(self):
        """Return the number of reads that wait."""
        return struct.unpack_from("=q", self.path.read_bytes(), HELD_AT)[0]

    def read(self):
        """Return the number of calls so far, and the one that failed or ""."""
        data = self.path.read_bytes()
        count, failed = struct.unpack_from("=QQ", data)
        return count, data[16:WALL_AT].split(b"\0")[0].decode() if failed else ""
