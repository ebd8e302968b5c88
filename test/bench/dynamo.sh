#!/usr/bin/env bash
# dynamo.sh FOLDER: installs NVIDIA's replay in FOLDER, in place of any other release, and prints the path of its Python.
# If that fails, it says so and prints nothing.
package=ai-dynamo-runtime==1.8.0
if "$(dirname "$0")/../../internal/testkit/pip-install.sh" "$1" --only-binary :all: "$package" >&2; then
	echo "$1/bin/python"
else
	echo "bench: skipped NVIDIA's replay: $package cannot be installed" >&2
fi
