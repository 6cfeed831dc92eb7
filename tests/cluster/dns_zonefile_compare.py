"""Compares kvcli dns import and export with BIND on generated zone files, and prints TAP.

usage: dns_zonefile_compare.py DIRECTORY FIRST_SEED COUNT

Seeds must grow from run to run on one cluster, because each file has a greater serial than the previous one."""
import pathlib
import re
import subprocess
import sys

from dns_zone_generator import ZONE, ZoneFiles


def run(directory, *command):
    return subprocess.run(command, cwd=directory, capture_output=True, errors='replace', check=False)


def compile_zone(directory, name):
    """Returns BIND's records, or None if it refuses the file. "-i none" keeps BIND from looking names up."""
    result = run(directory, 'named-compilezone', *'-q -i none -k ignore -n ignore -o -'.split(), ZONE, name)
    if result.returncode != 0:
        return None
    records = set()
    for line in result.stdout.splitlines():
        owner, ttl, _, rrtype, *data = line.split(None, 4)
        # Owners are stored in lower case, and either spelling of a duplicate may be kept.
        text = ''.join(data)
        records.add((owner.lower(), ttl, rrtype, text.lower() if rrtype == 'CNAME' else text))
    return records


def compare(directory, zone):
    """Returns whether the file was valid, and the disagreement or None."""
    expected = None if zone.must_fail else compile_zone(directory, 'main.zone')
    imported = run(directory, 'kvcli', 'dns', 'import', 'main.zone', ZONE)
    if expected is None:
        refused = imported.returncode == 6 and re.search(r'^\w+\.zone:\d+: (?!warning)', imported.stderr, re.M)
        return False, None if refused else f'an invalid file gave exit status {imported.returncode}: {imported.stderr}'
    if imported.returncode != 0:
        return True, f'a valid file was refused: {imported.stderr}'
    (directory / 'export').write_text(run(directory, 'kvcli', 'dns', 'export', ZONE).stdout)
    found = compile_zone(directory, 'export') or set()
    if found != expected:
        return True, f'lost: {sorted(expected - found)[:3]}\ngained: {sorted(found - expected)[:3]}'
    again = run(directory, 'kvcli', 'dns', 'import', 'export')
    if ' 0 of them new, 0 removed' not in again.stdout:
        return True, f'importing the export changed the zone: {again.stdout}{again.stderr}'
    return True, None


def main():
    top, first, count = pathlib.Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
    valid_files = disagreements = 0
    for seed in range(first, first + count):
        zone, directory = ZoneFiles(seed), top / str(seed)
        directory.mkdir(parents=True)
        for name, text in zone.files.items():
            (directory / name).write_bytes(text.encode())
        valid, problem = compare(directory, zone)
        valid_files += valid
        if problem:
            disagreements += 1
            last_line = zone.files['main.zone'].splitlines()[-1]
            print(f'# seed {seed}, which ends in {last_line!r}:\n{problem}'.replace('\n', '\n# '))
    print(f'{"not ok" if disagreements else "ok"} - kvcli and BIND agree on {count} files from seed {first} on')
    mixed = count / 4 < valid_files < count * 7 / 8
    print(f'{"ok" if mixed else "not ok"} - both kinds occur: {valid_files} files are valid')


main()
