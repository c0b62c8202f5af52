"""The part of README.md that the programs in Python share."""
import resource
import sys
import threading
import time


def say(line):
    """Write a line in one piece, because many threads print."""
    sys.stdout.write(line + "\n")
    sys.stdout.flush()


def run(name, role, bootstrap, create):
    say(f"{name} started")
    work = None
    while True:
        try:
            if work is None:
                work = create(name, bootstrap)
                time.sleep(3 if role == "IdleProducer" else 0)
            work()
            say(f"{name} ok")
        except Exception as e:
            say(f"{name} failed {e!r}")
        time.sleep(1)


def host(producer, consumer, admin):
    """Each argument creates a client, and returns a function that does its work once."""
    _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))

    roles = {"Producer": producer, "IdleProducer": producer, "Consumer": consumer, "Admin": admin}
    for line in sys.stdin:
        name, role, bootstrap = line.split()
        threading.Thread(target=run, args=(name, role, bootstrap, roles[role]), daemon=True).start()
