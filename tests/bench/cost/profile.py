"""Records with perf where each machine spends its time."""

import collections
import contextlib
import pathlib
import signal
import subprocess
import tempfile
from typing import Iterator

SAMPLES_PER_S = 7000


def listed(threads: list[int]) -> str:
    return ",".join(map(str, sorted(set(threads))))


@contextlib.contextmanager
def recording(files: dict[pathlib.Path, list[int]]) -> Iterator[None]:
    """Writes the functions of these threads into each file, the most expensive first."""
    with tempfile.TemporaryDirectory(prefix="ananta-") as directory:
        data = f"{directory}/perf.data"
        record = ["perf", "record", "--quiet", "--no-buildid", "--no-buildid-cache", "--event=cpu-clock", f"--freq={SAMPLES_PER_S}", f"--output={data}",
                  f"--tid={listed(sum(files.values(), []))}", "--control=fd:0,1"]
        with subprocess.Popen(record, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as perf:
            assert perf.stdin and perf.stdout
            try:
                perf.stdin.write(b"ping\n")
                if not perf.stdout.readline():
                    raise AssertionError("perf does not record")
                yield
            finally:
                perf.send_signal(signal.SIGINT)
                perf.wait()
        script = ["perf", "script", f"--input={data}", "--fields=tid,ip,sym"]
        samples = [line.split(maxsplit=2) for line in subprocess.run(script, capture_output=True, text=True, check=True).stdout.splitlines()]
    for path, threads in files.items():
        counts = collections.Counter(function for thread, _, function in samples if int(thread) in threads)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text("".join(f"{n / counts.total():6.1%} {n:6} {function}\n" for function, n in counts.most_common()), encoding="utf-8")
