/* The hints follow the evidence and not the check, because a mistake of a late stage can also fail an early check. */
#ifndef COURSE_DYNAMO_HINTS_H
#define COURSE_DYNAMO_HINTS_H

/* ---- A request without an answer */

#define SERVER_SILENT_HINT \
    "Call env.reply() for every request. A get of a key that was never written returns 0."
#define HUB_SILENT_HINT                                                                                    \
    "Only the hub can answer the client, so the server's result must come back to the hub. Many requests " \
    "are pending at once, so each message must name its request."
#define PEER_SILENT_HINT                                                                               \
    "Only the node that received a request can answer it, so the result must come back to that node. " \
    "Many requests are pending at once, so each message must name its request. From stage 4, the "     \
    "replicas of a key must be different nodes."
#define QUORUM_HINT                                                                                        \
    "One node is down, so every key needs three replicas, on three different nodes. Wait for a quorum of " \
    "their answers, and not for all (sections 4.3 and 4.5)."
#define FALLBACK_HINT                                                                                  \
    "Too few replicas of this key are reachable. When answers are overdue, ask the next nodes on the " \
    "ring, until two nodes have answered or none is left. That also holds for a round that only asks " \
    "for versions (section 4.6)."
#define SHARE_HINT                                                                                      \
    "Spread the keys evenly, by their hash. On a ring, give each node many positions (section 4.2). A " \
    "request must not wait for a node that it can do without; from stage 4, a quorum is enough."

/* ---- A wrong answer */

#define INVENTED_HINT                                                                                     \
    "A get returns the value of a put of its own key, or 0. Many requests are pending at once, so match " \
    "each answer to its request by the request's id."
#define STORE_HINT "A put replaces the key's value, and a get returns the latest value."
#define PLACEMENT_HINT                                                                                   \
    "A get must ask where the put was stored, so the place of a key may depend only on the key and the " \
    "members. Acknowledge a put only when it is stored. From stage 4, a get must hear from enough "      \
    "replicas to meet one that has stored the put: R + W > N."
#define VERSION_HINT                                                                                   \
    "A later put must replace an earlier one, whichever nodes receive them. From stage 4, it needs a " \
    "higher version than any acknowledged put of its key. No clock and no counter of a single node "   \
    "ensures that, but a quorum of the replicas knows the highest version (sections 4.4 and 4.5)."
#define CRASH_HINT                                                                                       \
    "A crash loses all that is not synced. The node that stores a put must write and sync it before any" \
    " reply or message reports success, and must load its disk in __init__(). Every sync must leave a "  \
    "complete file, without old bytes behind a shorter write. After a restart, a key must be looked for" \
    " in the same place."
#define MISSED_PUT_HINT                                                                                 \
    "A node that was down has missed a put, and has returned. Wait for a quorum, and take the highest " \
    "version among its answers, both for a get and for the version of a new put (section 4.5). From "   \
    "stage 5, a fallback node counts only after the replicas have had their time to answer."
#define DEAD_OWNER_HINT                                                                                  \
    "A node is down. Another node that does not store the key must not answer in its place, because no " \
    "answer is better than a wrong one. From stage 5, a fallback node counts only after the replicas "   \
    "have had their time to answer."
#define TIE_HINT                                                                                          \
    "Either of two concurrent puts may win, but it must be the same one everywhere. A replica keeps the " \
    "higher version, whichever arrives last. Two different puts must never have equal versions, even "    \
    "if one node receives both (section 4.4)."
#define ONE_DISK_HINT                                                                                    \
    "Acknowledge a put only when two different nodes have synced it. A replica syncs before it answers." \
    " Count nodes, not messages, and only their answers to the write itself (section 4.5)."
#define MOVE_HINT                                                                                        \
    "A new member takes over some keys. In on_members(), change the ring, and send each of those keys "  \
    "to the new member, which must sync them. A node that keeps an old copy must never spread it over a" \
    " newer value (section 4.9)."
#define HANDOFF_HINT                                                                                  \
    "A fallback node may have stored this put. It must keep the put on disk, send it to the key's "   \
    "replicas again and again, also after a restart, and forget it only when they have acknowledged " \
    "it. A replica keeps the higher version, and syncs before it acknowledges (section 4.6)."
#define REFILL_HINT                                                                                   \
    "No client has asked for this key since a disk was lost. Each node must keep comparing its data " \
    "with all the nodes that share keys with it, and fetch and sync what is missing or has a higher " \
    "version (section 4.7)."

/* ---- Suspicions */

#define DEATH_HINT                                                                                     \
    "Suspect a node when there has been no news of it for a few seconds. An old heartbeat that other " \
    "nodes pass on is no news (section 4.8)."
#define PATIENCE_HINT                                                                                    \
    "News of a node needs several rounds of gossip to reach everyone. Gossip several times per second, " \
    "with changing partners, and wait for seconds before you suspect. The clocks differ, so never "      \
    "subtract another node's time from your own (section 4.8)."
#define RETURN_HINT                                                                                    \
    "The suspected node has restarted. Its heartbeats must count as news again, although it has lost " \
    "its memory, and perhaps its disk. A counter begins again at 0, but the node's clock goes on."
#define INDIRECT_HINT                                                                                    \
    "A link is cut, but other nodes hear from both of its ends, so news must travel through them. Pass " \
    "on what you know of all nodes, and not only your own heartbeat; or let others probe for you "       \
    "(section 4.8)."

#endif
