// The prepared examples and the planted bugs. Actions are written as in the URL (state.js).
// KEY stands for the key that the run shows. The replicas of the default keys are n1, n2 and n3.
// Parties 6 and 7 are the clients, and message kind 30 is a write. A `task` needs the controls that are hidden at first.
// `sequels` has a text for the run in which only the named setting is changed.

// The bugs of base/mutant_table.h that the page's controls can expose and its checks can detect.
export const BUGS = {
    ack_before_sync: {
        title: 'Acknowledge before the disk write',
        text: 'A replica acknowledges a write as soon as it arrives, before the write is on disk.',
    },
    quorum_off_by_one: {
        title: 'Write quorum too small',
        text: 'The coordinator reports success after W − 1 acknowledgements, so R + W > N no longer holds.',
    },
    drop_write_back: {
        title: 'No read repair',
        text: 'A read returns the newest version without first writing it to a majority of the replicas.',
    },
    strict_counts_fallbacks: {
        title: 'Strict requests use a sloppy quorum',
        text: 'Fallback nodes count towards a strict quorum, so two quorums need not overlap.',
    },
    resurrect_tombstone: {
        title: 'Reads ignore tombstones',
        text: 'A read treats a tombstone as no answer, so an older value wins against the delete.',
    },
};

const OVERWRITE = ['0,put,A,1,strict,KEY,old', '200000,put,A,1,strict,KEY,new'];

const splitBrain = (quorum) => [
    `0,put,A,1,${quorum},KEY,old`, '200000,isolate,1', '201000,isolate,5',
    `5000000,put,A,1,${quorum},KEY,new`, `6500000,get,B,2,${quorum},KEY`,
];

// The primary lock is on "flight", which is the first key in byte order.
const booking = (crashUs) => [
    '0,transaction,A,1,flight,hotel,Ann', `${crashUs},crash,A`, '650000,get,B,1,strict,hotel', '1500000,get,B,1,strict,flight',
];

export const MOMENTS = {
    quorum: {
        title: 'Quorum write and read',
        text: 'Five simulated computers, the nodes, store values under names called keys. Three nodes, the replicas, keep each key. '
            + 'A put writes a key’s value, and a get reads it. Both requests need answers from two replicas: a quorum.',
        script: ['0,put,A,5,plain,KEY,hello', '100000,get,B,4,plain,KEY'],
    },
    hub: {
        title: 'A hub fails',
        settings: { topology: 'central', key: 'weather' },
        text: 'This cluster is centralised: every request goes through one node, the hub n1. (The lesson calls the hub the centre.) '
            + 'When the hub dies, client B can no longer read, although all three replicas are running and have the value.',
        task: 'Set Topology to “no hub”. The same failure then does no harm.',
        sequels: { topology: 'Any node can now coordinate a request, so client B still reads the value after n1 has died.' },
        script: ['0,put,A,2,plain,KEY,sunny', '100000,get,B,2,plain,KEY', '200000,kill,1', '300000,get,B,2,plain,KEY'],
    },
    placement: {
        title: 'Where keys live',
        text: 'The hash of a key determines its replicas. The table shows which nodes keep each of three keys.',
        task: 'Change N, the number of replicas, and watch the table.',
        script: ['0,put,A,5,plain,KEY,hello', '100000,put,A,5,plain,city,Seoul', '200000,put,A,5,plain,seat,Ann'],
    },
    small_quorums: {
        title: 'R + W ≤ N',
        settings: { r: 1, w: 1 },
        text: 'The second write is slow to reach n2 and n3. With R = W = 1, client B misses that write after its “ok”.',
        task: 'Raise R or W until B cannot miss the write.',
        script: ['0,put,A,1,plain,KEY,old', '100000,put,A,1,plain,KEY,new', '107000,delay,1,2,30,2', '107001,delay,1,3,30,2',
            '200000,get,B,3,plain,KEY'],
    },
    write_all: {
        title: 'The price of W = N',
        settings: { r: 1, w: 3 },
        text: 'With strict quorums of R = 1 and W = 3, a read needs only one replica, but one dead replica stops all writes.',
        task: 'Compare R = W = 2.',
        script: ['0,put,A,1,strict,KEY,old', '200000,kill,3', '300000,put,A,1,strict,KEY,new', '3500000,get,B,2,strict,KEY'],
    },
    skew: {
        title: 'Clock skew loses a write',
        settings: { r: 3, w: 1 },
        text: 'Client A takes its time from n5, whose clock is ahead. The later put of client B gets the lower version, and loses if W = 1.',
        task: 'Set W to 2.',
        script: ['0,skew,5,200', '10000,get,A,5,plain,KEY', '50000,put,A,5,plain,KEY,first', '100000,put,B,4,plain,KEY,second',
            '400000,get,B,4,plain,KEY'],
    },
    stale: {
        title: 'Stale read',
        text: 'In a network partition, a sloppy quorum lets the fallback node n5 stand in for a replica. The write succeeds as unordered, and client B reads on the other side.',
        script: splitBrain('plain'),
    },
    cap: {
        title: 'CAP: consistent but unavailable',
        text: 'The network partition of “Stale read”, with strict requests. Only replicas count, so the write at n1 fails, and no read is stale.',
        script: splitBrain('strict'),
    },
    siblings: {
        title: 'Siblings',
        text: 'Both clients read “tea” and replace it, on two sides of a network partition. Neither version vector covers the other, so both values stay until B merges them.',
        script: ['0,causal_put,A,1,plain,KEY,tea', '200000,causal_get,A,1,plain,KEY', '250000,causal_get,B,2,plain,KEY',
            '300000,isolate,1', '301000,isolate,5', '5000000,causal_put,A,1,plain,KEY,jam', '5500000,causal_put,B,2,plain,KEY,egg',
            '6000000,reconnect,1', '6001000,reconnect,5', '10000000,causal_get,B,2,plain,KEY', '10200000,causal_put,B,2,plain,KEY,jam+egg',
            '10400000,causal_get,A,1,plain,KEY'],
    },
    suspicion: {
        title: 'Dead or only silent?',
        text: 'n2 is cut off for a moment, and refutes the suspicion. Then n3 crashes, and is declared dead.',
        script: ['0,isolate,2', '1000000,reconnect,2', '4000000,kill,3'],
    },
    handoff: {
        title: 'Hinted handoff',
        text: 'The replica n3 is down, so a fallback node stands in. Each key has its own order of fallback nodes. '
            + 'Here n5 comes before n4, so n5 keeps the write with a hint, the note “pass this on to n3”. '
            + 'When n3 returns, n5 delivers the write and removes the hint.',
        script: ['0,kill,3', '100000,put,A,4,plain,KEY,hello', '1000000,restart,3'],
    },
    repair: {
        title: 'Read repair',
        text: 'The second write never reaches n3. A read through n3 sees two versions, and repairs n3 before it answers.',
        script: ['0,put,A,4,plain,KEY,old', '100000,put,A,4,plain,KEY,new', '109000,drop,4,3,30,2', '200000,get,B,3,plain,KEY'],
    },
    proposers: {
        title: 'Paxos: two proposers',
        settings: { latency: 2, diagram: true },
        text: 'n4 and n5 both try to create the key. The replicas promise ballot b1 and then b2, so they reject the accept of b1. '
            + 'n4 retries with b3 while they are still writing the accept of b2 to disk. They finish that write first, so their promises of b3 report “Ben”.',
        script: ['0,create,A,4,KEY,Ann', '14000,create,B,5,KEY,Ben', '500000,get,A,4,strict,KEY'],
    },
    adoption: {
        title: 'Paxos: a value is adopted',
        settings: { latency: 2, diagram: true },
        text: 'Only n1 accepts “Ann” before n4 and n3 die. n5 cannot know whether n3 accepted too, so it must propose “Ann” instead of its own value.',
        script: ['0,create,A,4,KEY,Ann', '36000,drop,4,2,30,1', '36001,drop,4,3,30,1', '60000,kill,4', '61000,kill,3',
            '100000,create,B,5,KEY,Ben', '500000,get,B,5,strict,KEY'],
    },
    transaction_aborts: {
        title: 'Crash before the commit',
        settings: { key: 'flight' },
        text: 'Client A locks a flight and a hotel, and dies. The read of client B waits. A node finds no commit record in “flight”, and aborts the transaction.',
        script: booking(138000),
    },
    transaction_commits: {
        title: 'Crash after the commit',
        settings: { key: 'flight' },
        text: 'Client A commits a transaction, and dies with both keys still locked. The read of client B waits. A node finds the commit record, and applies both writes.',
        script: booking(170000),
    },
    ack_before_sync: {
        title: '“ok” with empty disks',
        bug: 'ack_before_sync',
        text: 'Watch the replicas’ disks at the moment when client A gets “ok”.',
        script: ['0,put,A,5,plain,KEY,hello'],
    },
    quorum_off_by_one: {
        title: 'Disjoint quorums',
        bug: 'quorum_off_by_one',
        text: 'The second write is slow to reach n2 and n3. Meanwhile client B reads from these two replicas.',
        script: [...OVERWRITE, '243000,delay,1,2,30,2', '243001,delay,1,3,30,2',
            '300000,isolate,1', '400000,get,B,2,strict,KEY', '600000,reconnect,1'],
    },
    drop_write_back: {
        title: 'Reads go back in time',
        bug: 'drop_write_back',
        text: 'A write has reached only n1. Client B reads it through n1. Then n1 dies, and client B reads again.',
        script: [...OVERWRITE, '243000,drop,1,2,30,2', '243001,drop,1,3,30,2',
            '300000,get,B,1,strict,KEY', '400000,kill,1', '450000,get,B,2,strict,KEY'],
    },
    strict_counts_fallbacks: {
        title: 'A hidden write',
        bug: 'strict_counts_fallbacks',
        text: 'A write misses n2 and n3, so fallback nodes keep it. Then n1 dies, and client B reads from the remaining replicas.',
        script: [...OVERWRITE, '243000,drop,1,2,30,2', '243001,drop,1,3,30,2', '650000,kill,1', '700000,get,B,2,strict,KEY'],
    },
    resurrect_tombstone: {
        title: 'A deleted value returns',
        bug: 'resurrect_tombstone',
        text: 'A delete misses n3. Client B then reads through n3, which still has the value.',
        script: ['0,put,A,1,strict,KEY,old', '200000,delete,A,1,strict,KEY', '243000,drop,1,3,30,2', '300000,get,B,3,strict,KEY'],
    },
};

// The order of the menu, and of the button "Next example".
export const CHAPTERS = {
    'First steps': ['quorum', 'handoff', 'hub', 'placement', 'repair', 'suspicion'],
    'Consistency': ['small_quorums', 'write_all', 'skew', 'stale', 'cap', 'siblings'],
    'Consensus and transactions': ['proposers', 'adoption', 'transaction_aborts', 'transaction_commits'],
    'Examples with a planted bug': Object.keys(BUGS),
};
export const MOMENT_ORDER = Object.values(CHAPTERS).flat();
