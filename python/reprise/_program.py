"""Runs the program, and turns keyword arguments into its flags."""

import json
import os
import shutil
import subprocess
import threading
from collections.abc import Iterable, Iterator, Mapping
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, TypeAlias

PathLike: TypeAlias = str | os.PathLike[str]
Scalar: TypeAlias = PathLike | float | bool | None
Option: TypeAlias = Scalar | Iterable[Scalar | Mapping[str, Any]] | Mapping[str, Any]


class Error(Exception):
    """The program did not succeed. The exception's text is its message."""

    def __init__(self, message: str, status: int = 1) -> None:
        super().__init__(message)
        self.status = status


class InputError(Error, ValueError):
    """An option, the configuration or the trace was refused, and nothing has run."""


class CheckFailed(Error):
    """The command ran, but a condition of fail_on holds, it found a regression, or no fleet meets the target."""

    result: Any = None
    """What the function would have returned."""


def executable() -> Path:
    """Returns the program that REPRISE_PROGRAM names, or else the one that was installed with this package, whatever PATH says."""
    if named := os.environ.get("REPRISE_PROGRAM"):
        found = shutil.which(os.path.expanduser(named))
        if found is None:
            raise FileNotFoundError(f"REPRISE_PROGRAM: {named}: want the path of the program reprise, or its name on PATH")
        return Path(found).absolute()

    from importlib.metadata import PackageNotFoundError, distribution  # slow to import, and policies do not need it

    try:
        installed = distribution("reprise-sim")
    except PackageNotFoundError:
        raise FileNotFoundError("this package was not installed with its program: install the wheel, or set REPRISE_PROGRAM to the path of reprise") from None
    for file in installed.files or []:
        if file.parts[-2:] == ("bin", "reprise"):
            # pip install --target moves bin into the target, but records the path from before.
            for path in (Path(str(file.locate())), Path(str(installed.locate_file("bin/reprise")))):
                if path.is_file():
                    return path.resolve()
    raise FileNotFoundError("the program reprise is missing from this installation: install the package again")


def _plain(value: Any) -> Any:
    """Turns what json cannot write into what it can: paths, NumPy's values and ranges."""
    if isinstance(value, os.PathLike):
        return os.fspath(value)
    return value.tolist() if hasattr(value, "tolist") else list(value)


def _yaml(value: Any) -> str:
    """Writes a value on one line."""
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{_yaml(str(key))}: {_yaml(inner)}" for key, inner in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(map(_yaml, value)) + "]"
    if isinstance(value, float) and value == float("inf"):
        return ".inf"
    return json.dumps(value, default=_plain, ensure_ascii=False)


class Document:
    """A dictionary that the program reads as a YAML file. It gets a pipe, so the paths in it are relative to the working directory."""

    def __init__(self, content: Mapping[str, Any], prefix: str = "") -> None:
        self.text = "".join(f"{_yaml(str(key))}: {_yaml(value)}\n" for key, value in content.items())
        self.prefix = prefix
        """What precedes the file's name in its argument."""

    def pipe(self, cleanup: ExitStack) -> int:
        """Returns a descriptor from which the text can be read."""
        reading, writing = os.pipe()

        def write() -> None:
            with suppress(BrokenPipeError), open(writing, "w", encoding="utf-8") as file:
                file.write(self.text)

        writer = threading.Thread(target=write, daemon=True)
        writer.start()
        cleanup.callback(writer.join)
        cleanup.callback(os.close, reading)
        return reading


def _values(name: str, option: Option) -> Iterator[str]:
    """The values with which a flag is repeated."""
    if isinstance(option, Mapping):
        for key, value in option.items():
            several = name in ("vary", "also") and isinstance(value, Iterable) and not isinstance(value, str)
            text = ",".join(map(_yaml, value)) if several else _yaml(value) if name == "set" else str(value)
            yield f"{key}={text}"
    elif isinstance(option, Iterable) and not isinstance(option, str):
        for one in option:
            yield from _values(name, one) if isinstance(one, Mapping) else [str(one)]
    else:
        yield os.fspath(option) if isinstance(option, os.PathLike) else str(option)


def flags(options: Mapping[str, Option]) -> Iterator[str | Document]:
    """max_gpus=8 is --max-gpus=8. True stands for a bare flag, and None and False for none."""
    for name, option in options.items():
        flag = "--" + name.replace("_", "-")
        if option is True:
            yield flag
        elif name == "space" and isinstance(option, Mapping):
            yield Document(option, flag + "=")
        elif option is not None and option is not False:
            yield from (f"{flag}={value}" for value in _values(name, option))


def path_argument(path: PathLike) -> str:
    text = os.fspath(path)
    return "./" + text if text.startswith("-") else text


def call(arguments: Iterable[str | Document]) -> tuple[str, CheckFailed | None]:
    """Returns what the program prints, and the check that failed, if one did. It raises any other error."""
    line = [os.fspath(executable())]
    pipes: list[int] = []
    with ExitStack() as cleanup:
        for argument in arguments:
            if isinstance(argument, Document):
                pipes.append(argument.pipe(cleanup))
                line.append(f"{argument.prefix}/dev/fd/{pipes[-1]}")
            else:
                line.append(argument)
        ended = subprocess.run(line, stdin=subprocess.DEVNULL, capture_output=True, encoding="utf-8", errors="replace", pass_fds=pipes)
    message = "\n".join(said.removeprefix("reprise: ") for said in ended.stderr.splitlines())
    if ended.returncode == 0:
        return ended.stdout, None
    if ended.returncode == 3:
        return ended.stdout, CheckFailed(message, 3)
    kind = InputError if ended.returncode == 2 else Error
    raise kind(message or f"the program ended with status {ended.returncode}", ended.returncode)
