"""Builds a wheel and an archive of the program for each target, such as linux/amd64.

    python3 python/dist.py FOLDER TARGET...
"""

import io
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path, PurePath

ROOT = Path(__file__).resolve().parents[1]
ARCHIVED = ("reprise", "LICENSE", "NOTICE", "THIRD-PARTY-LICENSES")


def build_wheel(folder: Path, target: str) -> Path:
    with tempfile.TemporaryDirectory() as scratch:
        pip = [sys.executable, "-m", "pip", "wheel", "--quiet", "--disable-pip-version-check", "--no-deps", "--wheel-dir", scratch, str(ROOT)]
        if subprocess.run(pip, env=os.environ | {"REPRISE_TARGET": target}, check=False).returncode:
            raise SystemExit(f"dist: the wheel for {target} was not built")
        [built] = Path(scratch).iterdir()
        return Path(shutil.move(built, folder / built.name))


def archive(wheel: Path, target: str) -> Path:
    """Packs the program of a wheel and its licences for people without Python."""
    name = f"reprise-{wheel.name.split('-')[1]}-{target.replace('/', '-')}"
    path = wheel.with_name(name + ".tar.gz")
    with zipfile.ZipFile(wheel) as source, tarfile.open(path, "w:gz", compresslevel=6) as tar:
        members = {PurePath(member).name: member for member in source.namelist()}
        for file in ARCHIVED:
            content, entry = source.read(members[file]), tarfile.TarInfo(f"{name}/{file}")
            entry.size, entry.mode, entry.mtime = len(content), 0o755 if file == "reprise" else 0o644, int(wheel.stat().st_mtime)
            tar.addfile(entry, io.BytesIO(content))
    return path


def main(folder: Path, targets: list[str]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for target in targets:
        wheel = build_wheel(folder, target)
        print(wheel, archive(wheel, target), sep="\n", flush=True)


if __name__ == "__main__":
    main(Path(sys.argv[1]), sys.argv[2:])
