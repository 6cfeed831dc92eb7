/* The hints follow the evidence and not the check, because a mistake of a late stage can also fail an early check.
 *
 * Every hint begins with what the grader has observed, and marks its guess with "Perhaps". A HINT has a fixed observation, which
 * the code that chooses it has established. checks_hints.c observes the circumstances of a wrong get, and adds a CAUSE.
 * A sentence that begins with "From stage N" starts the part that scripts/lab/grade.py omits until that stage is due. */
#ifndef COURSE_DYNAMO_HINTS_H
#define COURSE_DYNAMO_HINTS_H

/* ---- A request without an answer */

#define SERVER_SILENT_HINT                                                                                 \
    "The server was running. Perhaps a path through your code lacks env.reply(). A get of a key that was " \
    "never written returns 0."
#define HUB_SILENT_HINT                                                                                \
    "All nodes were running and connected. Perhaps the server's result did not come back to the hub, " \
    "which alone can answer the client. Many requests are pending at once, even for one key, so each " \
    "message must name its request."
#define PEER_SILENT_HINT                                                                                     \
    "All nodes were running and connected. Perhaps on_request() does nothing yet, or the result did not "    \
    "come back to the node that received the request, which alone can answer it. Many requests are pending " \
    "at once, even for one key, so each message must name its request. From stage 4, the replicas of a key " \
    "must be different nodes."
#define QUORUM_HINT                                                                                    \
    "One node was down. Perhaps the request waited for that node. Every key needs three replicas, on " \
    "three different nodes. Wait for a quorum of their answers, and not for all (sections 4.3 and 4.5)."
#define FALLBACK_HINT                                                                                       \
    "Several nodes were out of reach, but the put's node could reach another node. Perhaps the put waited " \
    "for its replicas. When answers are overdue, ask the next nodes on the ring, until two nodes have "     \
    "answered or none is left. That also holds for a round that only asks for versions (section 4.6)."
#define SHARE_HINT                                                                                          \
    "One node was down. Perhaps it holds too many keys. Spread the keys evenly, by their hash, and let no " \
    "request wait for a node that it can do without. From stage 3, give each node many positions on the "   \
    "ring (section 4.2). From stage 4, a quorum is enough."

/* ---- A wrong answer */

#define INVENTED_HINT                                                                                    \
    "The value is neither 0 nor that of a put of this key. Perhaps it belongs to another request. Many " \
    "requests are pending at once, so match each answer to its request by the request's id."
#define ONE_DISK_HINT                                                                                     \
    "Fewer than two disks have changed since the put began. Perhaps an answer was sent or counted too "   \
    "early. Acknowledge a put only when two different nodes have synced it. A replica syncs before it "   \
    "answers. Count nodes, not messages, and only their answers to the write itself (section 4.5). From " \
    "stage 5, a fallback node also syncs first."

#define STORE_CAUSE \
    "Perhaps the put was not stored. A put replaces the key's value, and a get returns the latest value."
#define PLACEMENT_CAUSE                                                                                  \
    "Perhaps the get asked the wrong nodes. A get must ask where the put was stored, so the place of a " \
    "key may depend only on the key and the members. Python's hash() differs from node to node, so use " \
    "stable_hash(). From stage 4, a get must hear from enough replicas to meet one that has stored the " \
    "put: R + W > N."
#define CACHE_CAUSE                                                                                   \
    "Perhaps the hub acknowledged a put before a server had stored it, or the hub answered from its " \
    "memory. Messages can overtake each other, so only the key's server knows which put was the last one."
#define VERSION_CAUSE                                                                                       \
    "Perhaps the later put did not get a higher version. From stage 4, it needs a higher version than any " \
    "acknowledged put of its key. No clock and no counter of a single node ensures that, but a quorum of "  \
    "the replicas knows the highest version (sections 4.4 and 4.5). Compare versions as numbers, because "  \
    "the text \"10\" is less than \"9\"."
#define CRASH_CAUSE                                                                                         \
    "Perhaps the put was only in memory. A crash loses all that is not synced, including class attributes " \
    "and global variables. The node that stores a put must write and sync it before any reply or message "  \
    "reports success, and must load its disk in __init__(). Every sync must leave a complete file. After "  \
    "a restart, a key must be looked for in the same place, which rules out Python's hash()."
#define MISSED_PUT_CAUSE                                                                                    \
    "Perhaps a replica that had missed a put was believed. Wait for a quorum, and take the highest "        \
    "version among its answers, both for a get and for the version of a new put (section 4.5). From stage " \
    "5, a fallback node counts only after the replicas have had their time to answer."
#define DEAD_OWNER_CAUSE                                                                                  \
    "Perhaps a node that does not store the key answered in place of one that does. No answer is better " \
    "than a wrong one. From stage 5, a fallback node counts only after the replicas have had their time " \
    "to answer."
#define TIE_CAUSE                                                                                        \
    "Perhaps the replicas have chosen different winners. A replica keeps the higher version, whichever " \
    "arrives last. Two different puts must never have equal versions, even if one node receives both "   \
    "(section 4.4)."
#define MOVE_CAUSE                                                                                          \
    "Perhaps the key has not reached the new member. In on_members(), change the ring, and send each of "   \
    "its keys to the new member, which must sync them. A node that keeps an old copy must never spread it " \
    "over a newer value (section 4.9). From stage 4, the new member needs all keys of which it is a "       \
    "replica."
#define HANDOFF_CAUSE                                                                                     \
    "Perhaps a fallback node stored a put, and did not hand it over. It must keep the put on disk, send " \
    "it to the key's replicas again and again, also after a restart, and forget it only when they have "  \
    "acknowledged it. A replica keeps the higher version, and syncs before it acknowledges (section 4.6)."
#define REFILL_CAUSE                                                                                      \
    "Perhaps the replicas were not repaired in time. Each of a key's three replicas must keep comparing " \
    "its data with the other two, and fetch and sync what is missing or has a higher version (section 4.7)."

/* ---- Suspicions */

#define DEATH_HINT                                                                                        \
    "No news of that node can have been new for 10 s. Perhaps old news was counted, or that node is not " \
    "watched. Suspect any member, including one that has joined, after a few seconds without news. An "   \
    "old heartbeat that other nodes pass on is no news (section 4.8)."
#define PATIENCE_HINT                                                                                     \
    "The suspected node has never been down, and its link is not cut. Perhaps its news came too late. "   \
    "Gossip several times per second, with changing partners that include new members, and wait for "     \
    "seconds before you suspect. The clocks differ, so never subtract another node's time from your own " \
    "(section 4.8)."
#define RETURN_HINT                                                                                     \
    "The suspected node has restarted. Perhaps its heartbeats no longer count as news, because it has " \
    "lost its memory, and maybe its disk. A counter begins again at 0, but the node's clock goes on."
#define INDIRECT_HINT                                                                                      \
    "The link between the two nodes is cut, but other nodes hear from both. Perhaps news does not travel " \
    "through them. Pass on what you know of all nodes, and not only your own heartbeat; or let others "    \
    "probe for you (section 4.8)."

#endif
