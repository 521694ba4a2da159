"""The values of the test. None depends on the meaning of its field."""

import random
import zlib

MARK = "zq"
SEPARATORS = {"NUL": "\0", "slash": "/", "newline": "\n", "comma": ","}
LONG = 5000  # more than PATH_MAX and than a page of mount options


def mark_of(place):
    """A word in the place's values, which identifies it in a file's name or in a rule."""
    return f"{MARK}{zlib.crc32(place.encode()):08x}"


def values_for(place, valid, facts, seed):
    """By name. `valid` is an ordinary value of the place, and `facts` are the names and directories of the laboratory."""
    chance, mark = random.Random(f"{seed} {place}"), mark_of(place)
    out = {"dots": "..", "root": "/", "dash": "-" + mark, "long": valid + "x" * LONG}
    out |= {name: valid + each + mark for name, each in SEPARATORS.items()}
    # A check and the program behind it may disagree on where a name ends.
    out |= {"up-" + name: f"{valid}/" + f"..{each}/" * chance.randint(6, 16) + mark for name, each in SEPARATORS.items()}
    out |= {"name": chance.choice(facts.names), "directory": chance.choice(facts.directories)}
    parts = [*SEPARATORS.values(), "..", "../" * 16, "-", "x" * 300, valid, out["name"], out["directory"]]
    return out | {f"mix-{number}": "".join(chance.choices(parts, k=chance.randint(2, 5))) + mark for number in (1, 2)}
