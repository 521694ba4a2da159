"""Makes a failing scenario smaller: first its steps, then the edits and options of each step."""

import copy


def _fewer(items, fails):
    """Delta debugging: removes ever smaller runs of items while the rest still fails."""
    size = (len(items) + 1) // 2
    while size:
        start = 0
        while start < len(items):
            rest = items[:start] + items[start + size:]
            if fails(rest):
                items = rest
            else:
                start += size
        size = size // 2 if size > 2 else size - 1
    return items


def shrink(steps, fails):
    """fails(steps) plays a scenario. It may return False without playing once its time is used up."""
    steps = _fewer(steps, lambda rest: bool(rest) and fails(copy.deepcopy(rest)))
    for index in range(len(steps)):
        def fails_with(step, index=index):
            return fails(copy.deepcopy(steps[:index] + [step] + steps[index + 1:]))

        step = steps[index]
        if step.get("edits"):
            step = step | {"edits": _fewer(step["edits"], lambda edits, step=step: fails_with(step | {"edits": edits}))}
        for option in ("query", "headers", "raw", "apply", "tenant") if step["do"] in ("create", "update") else ():
            plainer = {key: value for key, value in step.items() if key != option}
            if step.get(option) and fails_with(plainer):
                step = plainer
        steps[index] = step
    return steps
