"""What experiments in a lab share: a lab of their own, a table, and JSON.

  parser = experiment.parser(__doc__, "isolab", hosts=5, vms=10)        --name, --hosts, --vms, --json; without a lab: parser(__doc__)
  args = parser.parse_args()
  with experiment.lab(args) as lab: ...                                 tests/lab/harness.Lab, up; taken away at the end
  experiment.print_table(rows)                                          rows: dictionaries with the same keys, which are the head
"""

import argparse
import contextlib
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.realpath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "..", "lab"))

import harness  # noqa: E402  (found through the line above)


def parser(description, name=None, **sizes):
    made = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    if name is not None:
        made.add_argument("--name", default=name, help="of the lab")
    made.add_argument("--json", action="store_true", help="one object instead of the table")
    for size, n in sizes.items():
        made.add_argument(f"--{size}", type=int, default=n)
    made.set_defaults(sizes=list(sizes))
    return made


@contextlib.contextmanager
def lab(args, **sizes):
    """A lab of the sizes that parser() was given, and these."""
    made = harness.Lab(args.name, **{size: getattr(args, size) for size in args.sizes}, **sizes)
    try:
        yield made.up()
    except subprocess.CalledProcessError as error:
        raise SystemExit(harness.describe(error)) from error
    finally:
        made.down()


def text_of(value):
    return f"{value:.3g}" if isinstance(value, float) and abs(value) < 100 else f"{value:.0f}" if isinstance(value, float) else str(value)


def print_table(rows):
    """Numbers to the right, words to the left."""
    head = list(rows[0])
    lines = [head] + [[text_of(row[key]) for key in head] for row in rows]
    widths = [max(len(line[i]) for line in lines) for i in range(len(head))]
    are_words = [isinstance(rows[0][key], str) for key in head]
    for line in lines:
        print("  ".join(cell.ljust(width) if is_word else cell.rjust(width) for cell, width, is_word in zip(line, widths, are_words)).rstrip())
