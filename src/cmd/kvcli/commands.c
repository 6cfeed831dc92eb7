/* The commands of kvcli: their arguments, their options and their help texts. help.c wraps the texts; a line
 * that begins with a space is printed as it is. */
#include <string.h>

#include "cmd/kvcli/admin/activity.h"
#include "cmd/kvcli/data/mergeable.h"
#include "cmd/kvcli/admin/recover.h"
#include "cmd/kvcli/admin/replication.h"

const struct cli_command CLI_COMMANDS[] = {
    {.section = "Keys and values",
     .name = "put",
     .arguments = "KEY VALUE|-|@FILE",
     .summary = "Store a value.",
     .help = "The value - reads standard input, and @FILE reads a file, except after --. With --if-absent or "
             "--if-stamp, the "
             "write is a linearizable compare-and-set, and exits with 5 if the condition does not hold.\n"
             "With --causal, the value becomes a sibling of the key's other values, and replaces only those "
             "that --context covers:\n"
             "  kvcli put --causal cart milk\n"
             "  kvcli put --causal cart eggs\n"
             "  kvcli get cart                 # both siblings, and their context\n"
             "  kvcli put --causal --context CONTEXT cart milk,eggs",
     .least = 2,
     .most = 2,
     .options = OPT_TTL | OPT_LITERAL | OPT_IF_ABSENT | OPT_IF_STAMP | OPT_CAUSAL | OPT_CONTEXT | OPT_QUORUM,
     .run = cmd_put},
    {.name = "get",
     .arguments = "KEY...",
     .summary = "Print the value of a key.",
     .help =
         "A value is printed byte for byte; Redis hashes, lists, sets, sorted sets and streams are printed "
         "as JSON. With several keys, each line is KEY<TAB>VALUE. If a causal key has several siblings, get "
         "prints one per line, "
         "and their context on standard error.",
     .least = 1,
     .most = CLI_ARGS_ANY,
     .options = OPT_LOCAL | OPT_QUORUM,
     .run = cmd_get},
    {.name = "del",
     .arguments = "KEY",
     .summary = "Delete a key, or all keys with a prefix.",
     .help = "With --causal, del removes the siblings that --context covers, or else those that a read "
             "quorum holds. Concurrent writes survive.\n"
             "With --prefix instead of KEY, del scans for the keys, deletes them one by one, and prints "
             "their number. "
             "It fails if a delete fails, and exits with 3 if too many nodes are down to list every key. "
             "Keys that are written meanwhile may survive, and locks in use are spared.\n"
             "  kvcli scan session/            # what would be deleted\n"
             "  kvcli del --prefix session/",
     .least = 1,
     .most = 1,
     .options = OPT_PREFIX | OPT_IF_STAMP | OPT_CAUSAL | OPT_CONTEXT | OPT_QUORUM,
     .run = cmd_del},
    {.name = "add",
     .arguments = "KEY N",
     .summary = "Add N to a key's number and print the sum.",
     .help =
         "The addition is linearizable. A missing key counts as 0, and N may be negative. --ttl applies only "
         "if the addition creates the key, so an existing key keeps its TTL, or its lack of one. For a "
         "counter that also works during a network partition, see kvcli help counter.",
     .least = 2,
     .most = 2,
     .options = OPT_TTL,
     .run = cmd_add},
    {.name = "txn",
     .arguments = "CLAUSE... | @FILE | -",
     .summary = "Run a transaction on up to 10,000 keys.",
     .help = "All clauses take effect at one instant, or none does. Conditions and reads see the state "
             "before the writes.\n"
             "  if KEY = VALUE | if KEY stamp STAMP | if KEY present | if KEY absent\n"
             "  get KEY\n"
             "  put KEY VALUE [ttl SECONDS]\n"
             "  del KEY\n"
             "The exit status is 0 if the transaction committed, 5 if a condition does not hold, and 4 if "
             "the outcome is "
             "unknown or cannot be printed. Any other status means that nothing was written. A VALUE may be "
             "@FILE. "
             "The clauses can also be in a file, one per line; - reads them from standard input.\n"
             "  kvcli txn get alice get bob\n"
             "  kvcli txn if alice = 100 if bob = 0 put alice 70 put bob 30\n"
             "Clauses may have any order. A get reports an absent key on standard error, without changing "
             "the exit status. A put without ttl never expires.\n"
             "Keys and values may be quoted as get prints them, such as $'a\\x00b'; $'@a' is text, and not "
             "a file. Values are only text after -- or with --literal. In a file, quote words as in a shell, "
             "and begin "
             "a comment line with #.",
     .least = 1,
     .most = CLI_ARGS_ANY,
     .options = OPT_LITERAL | OPT_CRASH_AFTER,
     .run = cmd_txn},
    {.name = "lock",
     .arguments = "NAME -- COMMAND...",
     .summary = "Run a command while holding a lock.",
     .help = "lock waits for the lock, runs the command, renews the lease, and releases the lock when the "
             "command's process group has ended. If the lease cannot be renewed in time, or if kvcli is "
             "killed or "
             "stays stopped, that group is ended before another holder can begin. The command gets a fencing "
             "token in "
             "$KV_LOCK_TOKEN. The TTL is 10 s by default. 'kvcli get NAME' shows the holder.\n"
             "The exit status is that of the command, 121 if the lock is busy, or 122 if it was lost. A busy "
             "lock "
             "is reported only on a terminal, or with --verbose or --json.\n"
             "  kvcli lock deploy -- make install             # one at a time\n"
             "  kvcli lock --wait 0 --hold 60 daily -- ./job  # cron on many hosts\n"
             "  kvcli lock --ttl 5 leader -- ./scheduler      # leader election\n"
             "  kvcli lock --expires 60 order/17 -- ./ship    # the key expires\n"
             "  kvcli lock demo -- sh -c 'echo $KV_LOCK_TOKEN'",
     .least = 1,
     .most = CLI_ARGS_ANY,
     .options = OPT_TTL | OPT_WAIT | OPT_HOLD | OPT_EXPIRES,
     .run = cmd_lock},
    {.name = "counter",
     .arguments = "add KEY N | get KEY | del KEY",
     .summary = "Use a counter that merges (a CRDT).",
     .help = "Both sides of a network partition accept additions, and the totals add up afterwards. N may be "
             "negative. add prints the total, which lacks concurrent additions. If add exits with 4, the "
             "addition may have counted. del cancels the additions that a read quorum holds.\n"
             "  kvcli counter add visits 5\n"
             "  kvcli counter get visits",
     .least = 2,
     .most = 3,
     .options = OPT_QUORUM,
     .run = cmd_counter},
    {.name = "set",
     .arguments = "add KEY MEMBER... | remove KEY MEMBER... | members KEY | del KEY",
     .summary = "Use a set that merges (a CRDT).",
     .help = "Both sides of a network partition accept changes. An addition wins against a concurrent "
             "removal. add and remove print the number of members that the set gained or lost.\n"
             "  kvcli set add cart milk eggs\n"
             "  kvcli set remove cart milk\n"
             "  kvcli set members cart",
     .least = 2,
     .most = CLI_ARGS_ANY,
     .options = OPT_QUORUM,
     .run = cmd_set},
    {.name = "expire",
     .arguments = "KEY SECONDS",
     .summary = "Set the time to live (TTL) of a key.",
     .help =
         "The TTL counts from now. A TTL of 0 makes the key permanent. This is a conditional write, so it "
         "needs a majority of the key's replicas.",
     .least = 2,
     .most = 2,
     .run = cmd_expire},
    {.name = "renew",
     .arguments = "[KEY...]",
     .summary = "Restart the TTL of keys, as a heartbeat.",
     .help = "--ttl is required. Name the keys, or select them with --prefix, which costs a scan and spares "
             "locks. This is a "
             "conditional write, so it needs a majority of each key's replicas.\n"
             "With --if-stamp, renew takes one key, and exits with 5 if that key has another version or has "
             "expired. "
             "Each renewal makes a new version, which --json prints:\n"
             "  kvcli --json renew leader --ttl 30 --if-stamp VERSION",
     .most = CLI_ARGS_ANY,
     .options = OPT_TTL | OPT_PREFIX | OPT_IF_STAMP,
     .run = cmd_renew},
    {.name = "scan",
     .arguments = "[PREFIX]",
     .summary = "List keys.",
     .help =
         "Keys come in token (hash) order. If too many nodes are down to list every key, scan prints the "
         "keys that it can read and exits with 3. With --json, the size of a large Redis collection "
         "excludes the pages that hold its elements.\n"
         "--sort, --separator, --reverse, --first, --last and --after each select byte order. If --limit "
         "cuts such a listing, scan prints the --after that continues it.\n"
         "A listing can show part of a transaction, except with --consistent. That needs a majority of each "
         "key's replicas, and a prefix without causal keys, counters and sets.\n"
         "  kvcli scan service/ --separator /     # service/db/, service/web/\n"
         "  kvcli scan log/ --reverse --limit 20  # the last 20 keys\n"
         "  kvcli scan log/ --after log/2027-01-05 --limit 20\n"
         "  kvcli scan config/ --consistent --values",
     .most = 1,
     .options = OPT_SORT | OPT_SEPARATOR | OPT_REVERSE | OPT_FIRST | OPT_LAST | OPT_AFTER | OPT_CONSISTENT |
                OPT_LIMIT | OPT_CURSOR | OPT_NULL | OPT_VALUES,
     .run = cmd_scan},
    {.name = "follow",
     .arguments = "[PREFIX]",
     .summary = "Watch keys and print each change.",
     .help =
         "Each line has an event (put, deleted or expired) and a key. The existing keys come first. With "
         "--json, the lines also have the values, and the type of a causal key, counter or set. Of a "
         "causal key, they have only the newest sibling; get prints them all.\n"
         "With --exec, the command gets the keys as they all were at one instant, and $KV_CONSISTENT is 1. "
         "If no such listing is available, the input may hold part of a transaction. $KV_CONSISTENT is then "
         "0, $KV_INCONSISTENT_WHY names the cause, and the command runs again when the cause has ended.\n"
         "  kvcli follow config/ --exec 'cat >new.tsv && mv new.tsv config.tsv'",
     .most = 1,
     .options = OPT_FROM_NOW | OPT_EXEC | OPT_INTERVAL,
     .run = cmd_follow},

    {.section = "Import, export and backup",
     .name = "load",
     .arguments = "FILE",
     .summary = "Store the keys and values of a file.",
     .help = "The file - is standard input. The format comes from --format, the extension (.csv, .json, "
             ".env, .dump), or an "
             "unmistakable beginning. Any other file has literal KEY<TAB>VALUE lines, in which only the "
             "$'...' of scan --values are removed.\n"
             "  tsv     KEY<TAB>VALUE lines, without escapes or quotes\n"
             "  dump    the output of kvcli dump, with escapes, types and TTLs\n"
             "  scan    the output of kvcli scan --values, with its $'...' quotes\n"
             "  csv     quoted fields, separated by commas, semicolons or tabs\n"
             "  env     NAME=VALUE lines of a .env file; variables are not expanded,\n"
             "          and escapes such as \\n are read only in double quotes\n"
             "  json    {\"key\": \"...\", \"value\": \"...\"} objects, as --json prints them\n"
             "  object  one flat JSON object, such as {\"port\": 5432, \"debug\": true}\n"
             "  consul  the output of consul kv export\n"
             "  etcd    the output of etcdctl get --prefix -w json\n"
             "A header row such as key,value or name,value selects the columns, except with --format tsv. "
             "Text is UTF-8, or UTF-16 with a byte-order mark. Other encodings need --encoding.\n"
             "With --replace, load makes a prefix equal to the file in one transaction, with up to 10,000 "
             "keys and 5,000 changes. Name the prefix with --prefix if the file's keys lack it, and with "
             "--within if they have it. Locks stay as they are.\n"
             "Examples:\n"
             "  kvcli scan app/ --values >app.tsv && kvcli load app.tsv  # plain keys\n"
             "  kvcli load .env\n"
             "  kvcli load settings.json --format object\n"
             "  kvcli dump app/ >before.dump\n"
             "  kvcli load app.env --replace --prefix app/ --dry-run\n"
             "  kvcli load app.env --replace --prefix app/       # a deployment\n"
             "  kvcli load before.dump --replace --within app/   # its rollback",
     .least = 1,
     .most = 1,
     .options = OPT_PREFIX | OPT_WITHIN | OPT_REPLACE | OPT_DRY_RUN | OPT_TTL | OPT_FAILED | OPT_FORMAT |
                OPT_ENCODING | OPT_QUORUM,
     .run = cmd_load},
    {.name = "import",
     .arguments = "URL",
     .summary = "Copy the keys of a running Redis or Valkey.",
     .help =
         "The URL is redis://[[USER]:PASSWORD@]HOST[:PORT][/DB]. The password can also be in "
         "$REDISCLI_AUTH; the user is then written as redis://USER@HOST. For TLS, write rediss:// and "
         "append ?cacert=FILE&cert=FILE&key=FILE as needed. valkey:// and valkeys:// work in the same way.\n"
         "import copies strings, hashes, lists, sets, sorted sets and streams with their TTLs, from all "
         "databases "
         "unless the URL names one, and from all masters of a Redis Cluster. It overwrites existing "
         "keys. --prefix applies to the names in Redis, in each database. import lists each key that it "
         "cannot copy, and then exits with 6. For example:\n"
         "  kvcli import redis://localhost:6379\n"
         "  kvcli import valkey://localhost/2 --prefix session:",
     .least = 1,
     .most = 1,
     .options = OPT_PREFIX | OPT_CRDT_PREFIX | OPT_COLLECTION_MAX | OPT_QUORUM,
     .run = cmd_import},
    {.name = "dump",
     .arguments = "[PREFIX]",
     .summary = "Print keys, values, types and TTLs for load or Redis.",
     .help = "With --json, each key is one line of JSON. The line of a causal key, counter or set has its "
             "plain value and its whole state.\n"
             "--format redis prints commands for redis-cli --pipe, which replace the same keys in Redis or "
             "Valkey. "
             "dump lists what Redis cannot hold, and then exits with 6. After an incomplete dump, redis-cli "
             "fails too. For example:\n"
             "  kvcli dump city/ >cities.dump\n"
             "  kvcli dump --format redis | redis-cli -p 6379 --pipe\n"
             "  kvcli dump --format redis @db2/ >database2.resp",
     .most = 1,
     .options = OPT_FORMAT | OPT_TYPES | OPT_QUORUM,
     .run = cmd_dump},
    {.name = "check",
     .arguments = "FILE",
     .summary = "Compare a file with the stored values.",
     .help = "check reads the same formats as load. It exits with 1 if a key is missing, differs or "
             "cannot be read, but with 3 if its only finding is that keys are unavailable. "
             "Where a dump has the type or the state of a key, check compares those too.",
     .least = 1,
     .most = 1,
     .options = OPT_PREFIX | OPT_FORMAT | OPT_ENCODING | OPT_QUORUM,
     .run = cmd_check},
    {.name = "backup",
     .arguments = "DIR",
     .summary = "Save all keys in a directory.",
     .help =
         "The backup holds values, TTLs and checksums. Clients may write and nodes may fail while it runs. "
         "Each transaction is saved entirely or not at all. If failures prevent that, the backup starts "
         "again, up to five times. A backup that stays inconsistent exits with 3, but keeps its files for "
         "restore --partial. The same command resumes an interrupted backup, which then counts as "
         "inconsistent. If too many nodes are down, backup "
         "waits up to 60 s for them or for re-replication. Then it saves the keys that it can read and exits "
         "with 3.",
     .least = 1,
     .most = 1,
     .options = OPT_REQUIRE_CONSISTENT | OPT_NO_WAIT,
     .run = cmd_backup},
    {.name = "restore",
     .arguments = "DIR",
     .summary = "Store the keys of a backup.",
     .help = "The cluster may have any size. Existing keys keep their values unless --replace is given. A "
             "DNS zone is restored name by name, and --prefix dns/ZONE/ selects one zone. Causal keys, "
             "counters and sets are merged with the existing ones. restore deletes no key; with --replace, "
             "it warns of the keys that the backup lacks.",
     .least = 1,
     .most = 1,
     .options = OPT_PREFIX | OPT_REPLACE | OPT_PARTIAL | OPT_REQUIRE_CONSISTENT | OPT_NO_WAIT | OPT_QUORUM,
     .run = cmd_restore},

    {.section = "Monitoring",
     .name = "status",
     .arguments = "",
     .summary = "List the nodes and their states.",
     .help = "The list is the view of the node that answers; --via selects that node.",
     .options = OPT_TSV | OPT_RECORDS | OPT_BRIEF,
     .run = cmd_status},
    {.name = "health",
     .arguments = "[--ok-to-stop NODE...]",
     .summary = "Report whether all data is fully replicated.",
     .help = "The report says how many more nodes may fail. The exit status is 5 while a key lacks a replica "
             "that the members could hold. Having fewer members than the replication factor does not by "
             "itself cause that status.",
     .most = CLI_ARGS_ANY,
     .options = OPT_OK_TO_STOP | OPT_TSV,
     .run = cmd_health},
    {.name = "top",
     .alias = "watch",
     .arguments = "",
     .summary = "Show a live dashboard of the cluster.",
     .help = "The dashboard shows each node's view of the others, the request rates and the failures.",
     .options = OPT_ONCE,
     .run = cmd_watch},
    {.name = "ring",
     .arguments = "",
     .summary = "Show each node's share of the hash ring.",
     .options = OPT_TSV,
     .run = cmd_ring},
    {.name = "where",
     .arguments = "KEY",
     .summary = "Show which nodes store a key.",
     .help =
         "The output has the key's token, its partition, its replicas (homes) and the fallback nodes that "
         "take its writes while a replica is down. For a causal key, counter or set, it also has each node's "
         "version vector and dots.",
     .least = 1,
     .most = 1,
     .run = cmd_where},
    {.name = "stats",
     .arguments = "[NODE...]",
     .summary = "Print a node's metrics, or the busiest keys.",
     .help = "With --hot and no NODE, the requests of all nodes are added up. The rates are estimates for "
             "the last 30 "
             "to 60 seconds. The default limit is 20 keys. With --tsv and several nodes, each metric follows "
             "the name of its node.",
     .most = CLI_ARGS_ANY,
     .options = OPT_TSV | OPT_HOT | OPT_LIMIT,
     .run = cmd_stats},
    {.name = "slowlog",
     .arguments = "[NODE...]",
     .summary = "Print the latest slow requests.",
     .help = "Each line splits a request's time into queue, network, disk and other, in milliseconds. A node "
             "keeps "
             "the last 128 requests that reached its --log-slow threshold. Without NODE, all nodes are "
             "asked. The "
             "default limit is 20 requests.",
     .most = CLI_ARGS_ANY,
     .options = OPT_LIMIT,
     .run = cmd_slowlog},
    {.name = "explain",
     .arguments = "get KEY | put KEY VALUE",
     .summary = "Run a request and print its trace.",
     .least = 2,
     .most = 3,
     .options = OPT_TTL | OPT_LITERAL | OPT_CAUSAL | OPT_CONTEXT | OPT_QUORUM,
     .run = cmd_explain},

    {.section = "Administration",
     .name = "node",
     .arguments = "list | leave NAME... | remove NAME... |\n"
                  "    replace NAME... | cancel NAME... | add NAME --plan |\n"
                  "    weight NAME... W | zone NAME... ZONE",
     .summary = "Change the members of the ring.",
     .help = "  list     lists the nodes, as status does\n"
             "  leave    streams a live node's data to the others, then removes it\n"
             "  remove   removes dead nodes and re-replicates their data\n"
             "  replace  shows how to start a new node in place of a dead one\n"
             "  weight   changes a node's share of the data (1 to 16)\n"
             "  zone     moves a node to another failure zone\n"
             "  cancel   withdraws a node's unfinished changes\n"
             "  add      previews a join; kvd --join performs it",
     .least = 1,
     .most = CLI_ARGS_ANY,
     .options = OPT_TSV | OPT_PLAN | OPT_NO_WAIT | OPT_WEIGHT | OPT_ZONE | OPT_INTO,
     .run = cmd_node},
    {.name = "replication",
     .arguments = "show | set FACTORS",
     .summary = "Show or change the replication factor.",
     .help =
         "FACTORS is a number, or a list of NAME=N for data centres. "
         "The factor changes by one replica at a time, while the cluster serves requests. No repair or "
         "cleanup "
         "is needed afterwards. The nodes make the change; if you interrupt the command, run it again to see "
         "the progress. Data centres that are not named keep their factors, and all factors together may be "
         "at most 7.\n"
         "  kvcli replication set 5 --plan\n"
         "  kvcli replication set eu=3,us=2",
     .most = 2,
     .options = OPT_PLAN | OPT_NO_WAIT,
     .run = cmd_replication},
    {.name = "datacenter",
     .arguments = "list | add NAME[=N] | retire NAME | rename OLD NEW",
     .summary = "Add, retire or rename a data centre.",
     .help = "  list    lists the data centres, their replication factors and their\n"
             "          states: normal, empty, filling, changing, draining, retiring\n"
             "  add     stores N replicas of each key in a data centre whose nodes\n"
             "          have joined with kvd --datacenter NAME; N defaults to the\n"
             "          highest factor of the others\n"
             "  retire  drains a data centre; its nodes then leave and exit;\n"
             "          'kvcli replication set NAME=N' cancels that\n"
             "  rename  changes a name, such as \"default\"; no data moves",
     .least = 1,
     .most = 3,
     .options = OPT_PLAN | OPT_NO_WAIT | OPT_DEAD,
     .run = cmd_datacenter},
    {.name = "recover",
     .arguments = "--plan | --dead NAME...",
     .summary = "Continue without members that are lost for good.",
     .help = "Use this when half of the members or more are lost, or the hub, or all replicas of a key. Each "
             "NAME is a lost member or "
             "data centre. "
             "All other members must be running. They serve no requests until they have collected their "
             "data. Writes that only the lost members held are gone.\n\n"
             "  kvcli recover --plan            show what would be lost\n"
             "  kvcli recover --dead n3 n4 n5   continue without these members",
     .most = CLI_ARGS_ANY,
     .options = OPT_PLAN | OPT_NO_WAIT | OPT_DEAD,
     .run = cmd_recover},
    {.name = "collections",
     .arguments = "check|collect [PREFIX] | salvage KEY...",
     .summary = "Check and free the pages of Redis collections.",
     .help =
         "A large collection is stored in pages. After a forced recovery or the loss of several disks, some "
         "pages may be gone, and the commands that need them fail.\n"
         "  check    lists the damaged collections, and then exits with 5\n"
         "  salvage  rewrites a collection without its lost elements, for good\n"
         "  collect  finds all unused pages, and deletes them 10 s later\n"
         "For example:\n"
         "  kvcli collections collect\n"
         "  kvcli collections check queue:\n"
         "  kvcli collections salvage queue:default",
     .least = 1,
     .most = CLI_ARGS_ANY,
     .run = cmd_collections},
    {.name = "repair",
     .arguments = "[NODE...]",
     .summary = "Run anti-entropy repair now.",
     .help =
         "The node compares all its data with the other replicas. Without NODE, every node does so in turn.",
     .most = CLI_ARGS_ANY,
     .options = OPT_NO_WAIT,
     .run = cmd_repair},
    {.name = "fault",
     .arguments = "list | clear | drop | delay MS | duplicate |\n    slow-disk MS | skew MS",
     .summary = "Inject network, disk and clock faults.",
     .help = "The nodes must have been started with --lab. A fault lasts until kvcli fault clear, or until "
             "the node restarts.",
     .least = 1,
     .most = 2,
     .options = OPT_FROM | OPT_TO | OPT_PERCENT,
     .run = cmd_fault},
    {.name = "dns",
     .arguments = "zone add ZONE [SERVER...] | zone del ZONE |\n"
                  "    add NAME [TTL] TYPE DATA... | set NAME [TTL] TYPE DATA... |\n"
                  "    del NAME [TYPE [DATA...]] | show [NAME] |\n"
                  "    import FILE [ZONE] | export ZONE",
     .summary = "Edit the DNS zones that kvdns serves.",
     .help = "Any node accepts changes, even during a network partition, and the changes of both sides are "
             "merged. set replaces the name's records of one type. import replaces a whole zone atomically "
             "with a zone file (RFC 1035); the file - is standard input.\n"
             "Names are fully qualified and need no trailing dot. Give one argument for each field of DATA, "
             "or one for all fields. A TXT argument is literal text, which is split into strings of 255 "
             "bytes, unless it begins with \" and precedes any --. A record without a TTL gets that of its "
             "set, or else that "
             "of the SOA record. A TTL given to add applies to all permanent records of the set. A zone "
             "without a SERVER gets ns.ZONE at 127.0.0.1.",
     .least = 1,
     .most = CLI_ARGS_ANY,
     .options = OPT_QUORUM | OPT_EXPIRES | OPT_CHECK,
     .run = cmd_dns},
    {.name = "help",
     .arguments = "[COMMAND]",
     .summary = "Describe one command, or all of them.",
     .most = 1,
     .run = cmd_help},
    {0},
};

const struct cli_command *cli_find(const char *name)
{
    for (const struct cli_command *c = CLI_COMMANDS; c->name; c++)
        if (strcmp(c->name, name) == 0 || (c->alias && strcmp(c->alias, name) == 0))
            return c;
    return NULL;
}
