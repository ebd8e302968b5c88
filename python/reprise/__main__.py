"""`python -m reprise` runs the program in place of Python, so signals and the exit status are its own."""

import os
import sys

from reprise import executable

os.execv(executable(), ["reprise", *sys.argv[1:]])
