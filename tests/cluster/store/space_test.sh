#!/usr/bin/env bash
# After FLUSHALL, an idle node returns its disk space without an operator, and reports the dead rows that remain.
# shellcheck source-path=SCRIPTDIR source=../lib.sh
. "$(dirname "$0")/../lib.sh"

table_mib() { du -cm "$DIR"/n1/data/*.sst | awk 'END { print $1 }'; }
tables_below() { [ "$(table_mib)" -le "$1" ]; }
tables_above() { [ "$(table_mib)" -ge "$1" ]; }
stat_is() { [ "$(stat_of 1 "$1")" = "$2" ]; }

# Garbage collection would remove the rows that this test counts.
KVD_ARGS='--purge-interval 86400' up space --nodes 1 --replicas 1 --sync none
must kvbench --load --records 4000 --value-size 10000 --workload get --ops 1 --clients 1 --pipeline 16
soon "the values reach the tables" 30 tables_above 25
equals "no row is dead" 0 "$(stat_of 1 dead_rows)"

equals "FLUSHALL succeeds" OK "$(redis-cli -p "$(redis_port 1)" flushall)"
soon "the tables shrink" 60 tables_below 2
soon "the tombstones are counted" 30 stat_is dead_rows 4000
must kvcli put brief value --ttl 2
soon "a row is counted when it expires, without a further write" 30 stat_is dead_rows 4001

must cluster kill 1
must cluster start 1
soon "the count survives a restart" 30 stat_is dead_rows 4001
between "so does the age of the oldest dead row" 1000 "$(stat_of 1 dead_rows_oldest_ms)" $((SECONDS * 1000 + 2000))

done_testing
