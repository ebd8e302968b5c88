"""The temporary folder of results. Worker processes share it with their parent, which removes it when it exits."""

import atexit
import hashlib
import os
import shutil
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

_used: set[Path] = set()
_importer = os.getpid()


def _path() -> Path:
    """Workers inherit the random authkey of multiprocessing, so all find the same name, and nobody else can guess it."""
    import multiprocessing  # slow to import, and policies do not need it

    process = multiprocessing.current_process()
    parent = multiprocessing.parent_process() or process
    tag = hashlib.sha256(bytes(process.authkey) + str(parent.pid).encode()).hexdigest()[:16]
    return Path(tempfile.gettempdir(), f"reprise-{tag}")


def _folder() -> Path:
    path = _path()
    path.mkdir(mode=0o700, exist_ok=True)
    _used.add(path)
    return path


@atexit.register
def _remove() -> None:
    multiprocessing = sys.modules.get("multiprocessing")
    if multiprocessing is not None and multiprocessing.parent_process() is None and os.getpid() == _importer:
        for path in {_path(), *_used}:
            shutil.rmtree(path, ignore_errors=True)


def new_folder(command: str) -> Path:
    return Path(tempfile.mkdtemp(prefix=f"{command}-", dir=_folder()))


def write(path: Path, content: bytes) -> None:
    """Makes a file appear whole, because another process may be about to read it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_name(f".{os.urandom(8).hex()}")
    draft.write_bytes(content)
    draft.replace(path)


def pack(folder: Path, beside: Iterable[str]) -> dict[str, bytes]:
    """Returns the files of a result and the named ones beside it, by their paths in the temporary folder."""
    paths = [*folder.rglob("*"), *(folder.parent / name for name in beside)]
    return {os.fspath(path.relative_to(folder.parent)): path.read_bytes() for path in paths if path.is_file()}


def unpack(name: str, files: dict[str, bytes]) -> Path:
    """Writes those files of pack that this session lacks, and returns the folder of the result."""
    root = _folder()
    for path, content in files.items():
        if not (root / path).exists():
            write(root / path, content)
    return root / name
