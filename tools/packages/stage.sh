# shellcheck shell=bash disable=SC2034 # its variables are for the scripts that source it
# stage.sh - sourced by the scripts of this folder, in the root of the repository.

# stage DIR: install Millrace below DIR/usr, and set `build` to the build directory and `version` to the version. The
# programs come from the build directory MILLRACE_BUILD, in which `ninja programs` has run; without this variable they are
# built in build/release.
stage() {
    local prefix
    build=${MILLRACE_BUILD:-build/release}
    if [ -z "${MILLRACE_BUILD:-}" ]; then
        [ -e "$build/build.ninja" ] || meson setup "$build" --buildtype=release
        ninja -C "$build" programs
    fi
    version=$(meson introspect --projectinfo "$build" |
        python3 -c 'import json, sys; print(json.load(sys.stdin)["version"])')
    prefix=$(meson introspect --buildoptions "$build" |
        python3 -c 'import json, sys; print({row["name"]: row["value"] for row in json.load(sys.stdin)}["prefix"])')
    meson install -C "$build" --no-rebuild --quiet --strip --destdir "$1/installed"
    find "$1" -name libmillrace.a -exec "${CROSS:-}strip" --strip-debug {} +
    # No installed file contains the prefix, so the files can move to another one.
    mv "$1/installed$prefix" "$1/usr"
    rm -r "$1/installed"
}
