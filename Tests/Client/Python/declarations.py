"""Prints what programs can rely on in the package, one fact on each line."""

import dataclasses
import inspect

import millrace_client.testing

SPECIAL = {"__init__", "__call__", "__bool__", "__enter__", "__exit__", "__aenter__", "__aexit__"}
MODULES = [millrace_client, millrace_client.testing]


def of_function(path, function):
    if inspect.iscoroutinefunction(function):
        yield f"{path} is a coroutine function"
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
    for place, one in enumerate(parameters):
        way = f"argument {place + 1}" if one.kind is one.POSITIONAL_OR_KEYWORD else one.kind.description
        yield f"{path} takes {one.name}: {way}"
        if one.default is not one.empty:
            yield f"{path} has the default {one.name}={one.default!r}"
        elif one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD):
            yield f"{path} requires {one.name}"


def is_public(kind):
    return not kind.__module__.startswith("millrace_client") or kind.__name__ in millrace_client.__all__


def of_class(path, kind):
    yield from (f"{path} is a {base.__name__}" for base in kind.__mro__[1:-1] if is_public(base))
    if issubclass(kind, dict):
        yield from (f"{path} has the key {name}" for name in kind.__annotations__)
        return
    if dataclasses.is_dataclass(kind):
        yield from (f"{path}.{field.name}" for field in dataclasses.fields(kind))
    for name, member in inspect.getmembers(kind):
        if name in SPECIAL or not name.startswith("_"):
            if inspect.isfunction(member):
                yield f"{path}.{name}"
                yield from of_function(f"{path}.{name}", member)
            elif isinstance(member, property):
                yield f"{path}.{name}"


def declarations():
    found = set()
    for module in MODULES:
        for name in module.__all__:
            value = getattr(module, name)
            path = f"{module.__name__}.{name}".removeprefix("millrace_client.")
            found.add(path)
            if callable(value):
                found.update((of_class if inspect.isclass(value) else of_function)(path, value))
    return found


if __name__ == "__main__":
    print(*sorted(declarations()), sep="\n")
