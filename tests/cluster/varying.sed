# Replaces what differs between two runs of a command of the manual by "#". pages.sh compares everything else.

s/(━|┄|│|▁|▂|▃|▄|▅|▆|▇|█)+/=/g
s/ +/ /g
s/(= )+/= /g
s/^ //
s/ $//

# Remarks on the machine's disk, and on estimates.
s/^disk: .*, [0-9]+ us/disk: # us/
/^(note|warning): .* is (on a|in memory) |^~ marks a key count /d

# Versions, ring identifiers and times of day.
s/[0-9a-f]{16}-[0-9a-f]{16}/#/g
s/^ring [0-9a-f]{16}/ring #/
s/^time=[^ ]+/time=#/

# The token, the id and the holder of a lock.
s/token=[0-9]+ (lease_ms=[0-9]+) id=[0-9a-f]{16} holder=.+ pid [0-9]+ ttl_ms=[0-9]+$/token=# \1 id=# holder=#/

# Measured times, rates and sizes, and the counts of a load that runs until it is stopped.
s/no answer yet/# us, ok/
s/\b[0-9][0-9.]*( us| ms| s|\/s)\b/#\1/g
s/\b[0-9][0-9.]* ([KMG]i)?B\b/# B/g
s/\b(p50|p90|p99|p99\.9) [0-9]+/\1 #/g
s/^run: [0-9]+/run: #/
s/^([a-z_]+) [0-9]+ ([0-9.]+ %)$/\1 # \2/
s/^([a-z_]+) # [0-9]{1,2}\.[0-9]+ %$/\1 # # %/

# A slow replica causes hedged reads, retries and suspicions, and a fast one answers beyond the quorum.
s/"(us|asked|acked|hinted|reachable)":[0-9]+/"\1":#/g
s/asked [0-9]+, acknowledged [0-9]+/asked #, acknowledged #/
s/[0-9]+ (hinted|attempts)\b/# \1/g
s/incarnation=[0-9]+/incarnation=#/

# The process ID and the estimated key count in the status table.
s/^(n[0-9]+) [0-9]+ (.* alive [0-9]+) ~?[0-9]+$/\1 # \2 #/

# The partitions that a node shares with the others change as soon as the re-replication of a dead node begins.
s/[0-9]+ (partitions only partly compared)/# \1/
s/[0-9]+ (partitions were not compared with n[0-9]+, the first is) [0-9]+/# \1 #/

# Every change to the node's code changes the simulator's traces.
s/^seed [0-9]+:/seed #:/
s/[0-9.]+ virtual hours, .* virtual s per second/# virtual hours/
