# shellcheck shell=bash disable=SC2154 # deps.sh sources this file, and sets the missing packages.
# Unpacks Debian packages inside the project, which needs no root.

# Debian 13 has dropped similarity-tester. The package of Debian 12 needs only libc, so it is unpacked in build/similarity.
unpack_similarity_tester() (
    [ ! -x build/similarity/usr/bin/sim_c ] || exit 0
    echo "deps.sh: unpacking similarity-tester from Debian 12 in build/similarity"
    mkdir -p build/similarity/lists/partial
    cd build/similarity || exit
    mirror=$(apt-get indextargets --no-release-info --format '$(REPO_URI)' | grep -m 1 '/debian/$') || mirror=http://deb.debian.org/debian
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror bookworm main" >bookworm.list
    apt=(apt-get -qq -o Dir::Etc::sourcelist="$PWD/bookworm.list" -o Dir::Etc::sourceparts=/dev/null
        -o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User="$(id -un)")
    "${apt[@]}" update
    "${apt[@]}" download similarity-tester
    dpkg-deb --extract similarity-tester_*.deb .
    rm -rf lists ./*.{bin,deb,list}
)

# Prints the missing packages and those they need that are not installed, as apt would install them.
new_packages() {
    local after='(' reinstall=() # an upgrade has [old version] after the name
    [ -z "$private" ] || after='' reinstall=(--reinstall -o APT::Get::Upgrade-By-Source-Package=false)
    LC_ALL=C apt-get "${apt_options[@]}" install --simulate -q --no-install-recommends "${reinstall[@]}" "${missing[@]}" |
        sed -n "s/^Inst \([^ ]*\) $after.*/\1/p"
}

# A -dev package points its libfoo.so at the library beside it. When that library is installed in the system, the
# link leads nowhere here, and the linker would say "cannot find -lfoo". Where libfoo.so is a linker script (libc,
# libm), it names files by their place in the system.
mend_links() {
    local here=$PWD/$DEPS link library path paths
    find "$DEPS/usr/lib" -xtype l -name '*.so*' | while read -r link; do
        library=$(basename "$(readlink "$link")")
        for path in "${link%/*}/$library" "/${link#"$DEPS"/}"; do
            path=$(dirname "$(realpath -m "$path")")/$library
            if [ -e "$path" ]; then
                ln -sfn "$path" "$link"
                break
            fi
        done
    done
    { grep -slIE '^(GROUP|INPUT) ?\(' "$DEPS"/usr/lib/*/*.so || true; } | while read -r link; do
        mapfile -t paths < <(tr ' ()' '\n' <"$link" | sed -n '/^[/]./p' | sort -u)
        for path in "${paths[@]}"; do
            if [ ! -e "$path" ] && [ -e "$here$path" ]; then
                sed -i "s|\([ (]\)$path\([ )]\)|\1${path##*/}\2|g" "$link" # The linker finds a bare name by -L, wherever the project is.
            fi
        done
    done
}

# Unpacked programs look for their libraries in the system. .deps/run/NAME starts each with the right path.
write_wrappers() {
    local program name
    mkdir -p "$DEPS/run"
    for program in "$DEPS"/usr/{bin,sbin}/*; do
        [ -x "$program" ] || continue
        name=${program##*/}
        cat >"$DEPS/run/$name" <<WRAPPER
#!/bin/sh
deps=\$(cd "\$(dirname "\$0")/.." && pwd)
LD_LIBRARY_PATH=\$deps/usr/lib/$triplet:\$deps/usr/lib\${LD_LIBRARY_PATH:+:\$LD_LIBRARY_PATH}
PYTHONPATH=\${PYTHONPATH:+\$PYTHONPATH:}\$deps/usr/lib/python3/dist-packages
export LD_LIBRARY_PATH PYTHONPATH
exec "\$deps/${program#"$DEPS"/}" "\$@"
WRAPPER
        chmod +x "$DEPS/run/$name"
    done
}

install_for_user() {
    local wanted archive triplet directory
    for triplet in /usr/lib/*-linux-gnu*; do
        triplet=${triplet##*/}
        break
    done
    # As in Debian itself: what a package puts into /lib or /bin lands below /usr.
    mkdir -p "$DEPS/archives" "$DEPS"/usr/{lib,lib64,bin,sbin}
    for directory in lib lib64 bin sbin; do ln -sfn "usr/$directory" "$DEPS/$directory"; done

    if ! wanted=$(new_packages 2>/dev/null) || [ -z "$wanted" ]; then
        # The system's package lists are absent or too old; fetch our own, beside the project.
        local state=$PWD/$DEPS/apt
        mkdir -p "$state/lists/partial" "$state/cache/archives/partial"
        apt_options=(-o Dir::State::lists="$state/lists" -o Dir::Cache="$state/cache" -o APT::Sandbox::User='')
        run apt-get "${apt_options[@]}" update -q
        refuse_old_versions
        wanted=$(new_packages)
    fi
    # shellcheck disable=SC2086 # a list of names
    (cd "$DEPS/archives" && run apt-get "${apt_options[@]}" -q -o APT::Sandbox::User="$(id -un)" download $wanted)
    for archive in "$DEPS"/archives/*.deb; do
        # Not `dpkg -x`, which would replace the links made above by directories.
        dpkg-deb --fsys-tarfile "$archive" | tar -x --keep-directory-symlink -C "$DEPS"
    done
    mend_links
    write_wrappers
    # shellcheck disable=SC2086
    printf '%s\n' $wanted "${missing[@]}" | sort -u - "$([ -e "$UNPACKED" ] && echo "$UNPACKED" || echo /dev/null)" \
        >"$UNPACKED.new"
    mv "$UNPACKED.new" "$UNPACKED"
    rm -rf "$DEPS/archives"
    echo "deps.sh: the packages are unpacked in $DEPS/, where the Makefile and the tests find them"
    command -v make >/dev/null ||
        echo "deps.sh: make was unpacked too; run it with: PATH=\"\$PWD/$DEPS/run:\$PATH\" make"
}

# unpack_with_cache: fills the new directory $DEPS. The package lists and the installed packages decide what apt would download.
unpack_with_cache() {
    local key
    # shellcheck source=scripts/check/output-cache.sh
    . scripts/check/output-cache.sh
    if ! key=$({ dpkg-query -W && cat - scripts/deps/unpack.sh /var/lib/apt/lists/*Release <<<"${missing[*]}"; } 2>/dev/null | output_key); then
        install_for_user
        return
    fi
    mkdir -p "${DEPS%/*}"
    ! restore_output "$key" "$DEPS" || return 0
    install_for_user
    # Private package lists are not part of the key, and a link into this checkout would be wrong in another one.
    [[ -e $DEPS/apt || $(find "$DEPS" -type l -printf '%l\n') == *"$PWD"/* ]] || store_output "$key" "$DEPS"
}
