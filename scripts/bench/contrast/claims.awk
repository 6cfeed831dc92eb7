# figures.tsv to the table of claims: letter, claim, what ring, central and directory measured, the verdict, and the
# rule by which figures make the verdict. A claim whose figures are not there is "not measured in this run".
#
# Growth comes from growth-*.tsv, which are read before it where they are there.

BEGIN { FS = OFS = "\t" }

FILENAME ~ /growth-[a-z]+.tsv$/ { # nodes, ops/s, control bytes a second of a node: mean, busiest
    t = FILENAME
    sub(/.*growth-/, "", t)
    sub(/.tsv/, "", t)
    if ($2 > 0) {
        if (!(t in least)) { least[t] = $1; first[t] = $2 }
        most[t] = $1; last[t] = $2
    }
    if ($4 > 0) { largest[t] = $1; mean[t] = $3; busiest[t] = $4; at[t, $1] = $4; sizes[$1] }
    next
}

{ f[$1, $2] = $3 }

function known(name,    t) {
    for (t = 1; t <= 2; t++)
        if (f[name, TOPOLOGY[t]] == "-") return 0
    return 1
}
function percent(x) { return x == "-" || x == "" ? "-" : sprintf(x >= 99.95 && x < 100 ? "%.3f %%" : "%.1f %%", x) }
function ms(x) { return x == "-" || x == "" ? "-" : x + 0 == x ? sprintf(x >= 100 ? "%.0f ms" : "%.1f ms", x) : x }
function number(x) { return x == "-" || x == "" ? "-" : x + 0 == x ? sprintf(x >= 100 ? "%.0f" : "%.3g", x) : x }
function low(a, b) { return a == "-" ? b : b == "-" ? a : a < b ? a : b }

# The least of what was answered during any one fault.
function worst(t) { return low(low(f["node.available", t], f["hub.phase", t]), low(f["line.available", t], f["pause.available", t])) }

function protocol(t) { return f["protocol.messages", t] " message types, " f["protocol.lines", t] " lines of code" }
function all_states(t) { return f["protocol.states", t] + f["protocol.phases", t] }
function states(t) { return f["protocol.phases", t] == "-" ? "-" : all_states(t) ": " f["protocol.states", t] " of a member, " f["protocol.phases", t] " of a node" }

# Nothing at all is a dash.
function tidy(x) { return x ~ /(^|[ ])-([,; ]|$)/ && x !~ /[0-9]|yes|forced recovery/ ? "-" : x }
function say(letter, claim, ring, central, directory, verdict, rule) {
    print letter, claim, tidy(ring), tidy(central), tidy(directory), verdict, rule
}
function judged(is_measured, holds, yes, no) { return !is_measured ? "not measured in this run" : holds ? yes : no }

function sides(t) {
    return "sloppy " percent(f["cut.far.sloppy", t]) " / " percent(f["cut.near.sloppy", t]) \
        ", strict " percent(f["cut.far.strict", t]) " / " percent(f["cut.near.strict", t])
}
function steps(t) {
    return "restart " f["steps.restart", t] ", add " f["steps.add", t] ", remove " f["steps.remove", t] ", replace the lost hub: " f["steps.replace", t]
}
function without(t) {
    return "new client " f["without.client", t] ", failure detected " f["without.death", t] ", node added " f["without.join", t]
}
function gain(t) { return t in most ? last[t] / first[t] : "-" }
function growth(t) {
    return t in most ? sprintf("%.0f ops/s with %d nodes, %.0f with %d: x %.1f", first[t], least[t], last[t], most[t], gain(t)) : "-"
}
function control(t) {
    return t in largest ? sprintf("%d nodes: mean %.0f B/s, busiest %.0f B/s", largest[t], mean[t], busiest[t]) : "-"
}
# The least number of nodes for which the hub alone has more to say than any node of the ring; 0: none measured.
function crossing(    n, least_n) {
    for (n in sizes)
        if (((C, n) in at) && ((R, n) in at) && at[C, n] > at[R, n] && (!least_n || n + 0 < least_n)) least_n = n + 0
    return least_n + 0
}
function names(t) { return f["names.p99", t] == "-" ? "-" : ms(f["names.p50", t]) ", p99 " ms(f["names.p99", t]) (f["names.unknown", t] > 0 ? ", all but " f["names.unknown", t] : ", all") " within " ms(f["names.max", t]) }
function traffic(t) { return f["control.bytes", t] == "-" ? "-" : number(f["control.bytes", t]) " B, " number(f["control.messages", t]) " messages" }
function change(t) { return f["grow.seconds", t] == "-" ? "-" : "added in " number(f["grow.seconds", t]) " s, " percent(f["grow.available", t]) " answered; removed in " number(f["shrink.seconds", t]) " s, " percent(f["shrink.available", t]) }
function beyond() { return crossing() ? ": from " crossing() " nodes upwards, the hub sends more than any node of the ring" : "" }
function wrongs(t) { return f["lost", t] "; " f["stale.strict", t] (f["unread", t] > 0 ? " (" f["unread", t] " keys could not be read)" : "") }
function both_ways(t) { return f["grow.seconds", t] == "-" ? "-" : number(f["grow.seconds", t] + f["shrink.seconds", t]) " s" }

END {
    R = TOPOLOGY[1] = "ring"; C = TOPOLOGY[2] = "central"; D = "directory"
    for (key in f) { split(key, part, SUBSEP); named[part[1]] }
    for (name in named) {
        if (!((name, R) in f)) f[name, R] = "-"
        if (!((name, C) in f)) f[name, C] = "-"
        if (!((name, D) in f)) f[name, D] = "-"
    }

    say("a", "A centralised system is easier to manage: its membership protocol is simpler",
        protocol(R), protocol(C), protocol(D),
        judged(known("protocol.lines"), f["protocol.messages", C] < f["protocol.messages", R] && f["protocol.lines", C] < f["protocol.lines", R], "holds: the hub protocol is simpler", "does not hold"),
        "holds if the hub protocol needs fewer message types and fewer lines of code")
    say("a", "States of the membership protocol: member states, and states of a node's own state machines", states(R), states(C), states(D),
        judged(known("protocol.phases"), all_states(C) < all_states(R), "holds: the hub protocol has fewer", "does not hold"),
        "holds if the hub protocol has fewer in total; enum values are counted, but not flags, counters or deadlines")
    say("a", "Number of commands that an operator needs", steps(R), steps(C), steps(D),
        judged(known("steps.restart"), f["steps.add", C] == f["steps.add", R] && f["steps.restart", C] == f["steps.restart", R],
            f["steps.replace", C] == "forced recovery" ? "no difference, until the hub is lost" : "no difference", "differs"),
        "compared command by command; a replacement that remove and add cannot achieve needs a forced recovery")
    say("a", "Where to query the member list", "any of 5 nodes, each with its own view", "only the hub, with a single view", "only the hub, with a single view",
        "holds by definition: the hub is the single source of truth", "not measured, because it follows from the definition")
    say("b", "The hub is a single point of failure: requests answered while it is down",
        percent(f["hub.available", R]), percent(f["hub.available", C]), percent(f["hub.available", D]),
        judged(known("hub.available"), f["hub.available", C] <= 0.1 && f["hub.available", R] >= 99.9, "holds: central stops, the ring stays available" (f["hub.available", D] >= 99 ? "; directory serves clients that already have the member list" : ""), "does not hold"),
        "holds if central answers at most 0.1 %, the ring at least 99.9 %")
    say("b", "Longest outage when the hub fails",
        ms(f["hub.gap", R]), ms(f["hub.gap", C]), ms(f["hub.gap", D]),
        judged(known("hub.gap"), f["hub.gap", C] > 10 * f["hub.gap", R], "holds: central is unavailable until its hub is back", "does not hold"),
        "holds if the outage of central is ten times as long as that of the ring")
    say("b", "What still works without the hub", without(R), without(C), without(D),
        judged(known("without.client"), f["without.join", R] == "yes" && f["without.join", C] != "yes", "holds: the cluster cannot be managed without the hub", "does not hold"),
        "holds if a node can be added to the ring and not to central")
    say("c", "A hub limits scalability: throughput as nodes are added (simulated)", growth(R), growth(C), growth(D),
        judged((R in most) && (C in most), (R in most) && (C in most) && gain(R) >= 2 * gain(C), "holds", "does not hold"),
        "holds if the ring gains at least twice as much as central")
    say("d", "A decentralised system tolerates any node or link failure: lowest availability during a single fault",
        percent(worst(R)), percent(worst(C)), percent(worst(D)),
        judged(known("hub.phase"), worst(R) >= 99.9, "holds", "does not hold"),
        "holds if the ring answers at least 99.9 % during each fault")
    say("d", "Availability in a network partition: two nodes without the hub / three nodes with it", sides(R), sides(C), sides(D),
        judged(known("cut.far.sloppy"), f["cut.far.sloppy", R] >= 80 && f["cut.near.sloppy", R] >= 80 && f["cut.far.sloppy", C] < 1, "holds: with sloppy quorums both sides of the ring work, but only the hub's side of central", "does not hold"),
        "holds if both sides of the ring answer 80 % of sloppy requests, and the side of central without the hub answers under 1 %")
    say("d", "Keys for which both sides of the partition answered strict requests",
        number(f["cut.both.strict", R]), number(f["cut.both.strict", C]), number(f["cut.both.strict", D]),
        judged(known("cut.both.strict"), f["cut.both.strict", R] + f["cut.both.strict", C] + f["cut.both.strict", D] == 0, "none: only one side has a key's majority", "split brain"),
        "must be 0 in every topology")
    say("e", "The ring scales without downtime: two nodes join and leave under load", change(R), change(C), change(D),
        judged(known("grow.seconds"), f["grow.available", R] >= 99.9 && f["shrink.available", R] >= 99.9 && f["grow.seconds", R] + f["shrink.seconds", R] > 0, "holds", "does not hold"),
        "holds if the ring answers at least 99.9 % during the changes, and both changes complete")
    say("f", "The ring has more control traffic: sent per idle node per second", traffic(R), traffic(C), traffic(D),
        judged(known("control.bytes"), f["control.bytes", R] > 1.1 * f["control.bytes", C], "holds: the hub protocol is cheaper", f["control.bytes", R] < f["control.bytes", C] / 1.1 ? "does not hold: the ring is cheaper" : "does not hold: about the same"),
        "holds if a node of the ring sends at least a tenth more bytes than the mean of central")
    say("f", "Control traffic as nodes are added (simulated)", control(R), control(C), control(D),
        judged((R in largest) && (C in largest), mean[R] > 1.1 * mean[C], "holds" beyond(), "does not hold" beyond()),
        "holds if the mean of the ring is at least a tenth higher at the largest size")
    say("g", "Only a decentralised system can update a global name table in near real time: delay until every node returns a new value",
        names(R), names(C), names(D),
        judged(known("names.p99"), f["names.p99", R] <= 1000 && !(f["names.p99", C] <= 1000), "holds", f["names.p99", R] <= 1000 ? "the ring can, but so can central while its hub is up" : "does not hold"),
        "holds if the p99 delay is at most one second in the ring, but not in central")
    say("h", "Capacity is elastic: time to add and remove two nodes",
        both_ways(R), both_ways(C), both_ways(D),
        judged(known("grow.seconds"), f["grow.seconds", R] + f["shrink.seconds", R] > 0 && f["grow.seconds", R] + f["shrink.seconds", R] <= 120, f["grow.seconds", C] + f["shrink.seconds", C] > 0 ? "holds; central is elastic too while its hub is up" : "holds", "does not hold"),
        "holds if the ring does it within two minutes")
    say("i", "The ring is more available than central: requests answered over all phases of fixed length",
        percent(f["whole.available", R]), percent(f["whole.available", C]), percent(f["whole.available", D]),
        judged(known("whole.available"), f["whole.available", R] > f["whole.available", C] + 2, f["whole.available", D] > f["whole.available", R] + 2 ? "holds; directory answered more than both" : "holds", "does not hold"),
        "holds if the ring answered over 2 percentage points more than central; a smaller difference can be noise")
    say("i", "Acknowledged writes lost; strict reads that were stale",
        wrongs(R), wrongs(C), wrongs(D),
        judged(known("lost"), f["lost", R] + f["lost", C] + f["lost", D] + f["stale.strict", R] + f["stale.strict", C] + f["stale.strict", D] == 0,
            f["unread", R] + f["unread", C] + f["unread", D] == 0 ? "none in any topology" : "none of those that could be read", "something was lost"),
        "must be 0 in every topology")
}
