// The prepared examples and the planted bugs. Actions are written as in the URL (state.js).
// The replicas of the key "status" are n1, n2 and n3. Parties 6 and 7 are the clients, and message kind 30 is a write.

// The bugs of base/mutant.h that the page's controls can expose and its checks can detect.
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

const OVERWRITE = ['0,put,A,1,strict,status,old', '200000,put,A,1,strict,status,new'];

const splitBrain = (quorum) => [
    `0,put,A,1,${quorum},status,old`, '200000,isolate,1', '201000,isolate,5',
    `5000000,put,A,1,${quorum},status,new`, `6500000,get,B,2,${quorum},status`,
];

export const MOMENTS = {
    quorum: {
        title: 'Quorum write and read',
        text: 'The coordinator n5 sends a write to all N = 3 replicas, and answers when W = 2 have it on disk. Then client B reads from R = 2.',
        script: ['0,put,A,5,plain,status,hello', '100000,get,B,4,plain,status'],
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
    handoff: {
        title: 'Hinted handoff',
        text: 'The replica n3 is down, so a fallback node keeps the write with a hint. The fallback node delivers the write when n3 returns.',
        script: ['0,kill,3', '100000,put,A,4,plain,status,hello', '1000000,restart,3'],
    },
    repair: {
        title: 'Read repair',
        text: 'The second write never reaches n3. A read through n3 sees two versions, and repairs n3 before it answers.',
        script: ['0,put,A,4,plain,status,old', '100000,put,A,4,plain,status,new', '109000,drop,4,3,30,2', '200000,get,B,3,plain,status'],
    },
    ack_before_sync: {
        title: '“ok” with empty disks',
        bug: 'ack_before_sync',
        text: 'Watch the replicas’ disks at the moment when client A gets “ok”.',
        script: ['0,put,A,5,plain,status,hello'],
    },
    quorum_off_by_one: {
        title: 'Disjoint quorums',
        bug: 'quorum_off_by_one',
        text: 'The second write is slow to reach n2 and n3. Meanwhile client B reads from these two replicas.',
        script: [...OVERWRITE, '243000,delay,1,2,30,2', '243001,delay,1,3,30,2',
            '300000,isolate,1', '400000,get,B,2,strict,status', '600000,reconnect,1'],
    },
    drop_write_back: {
        title: 'Reads go back in time',
        bug: 'drop_write_back',
        text: 'A write has reached only n1. Client B reads it through n1. Then n1 dies, and client B reads again.',
        script: [...OVERWRITE, '243000,drop,1,2,30,2', '243001,drop,1,3,30,2',
            '300000,get,B,1,strict,status', '400000,kill,1', '450000,get,B,2,strict,status'],
    },
    strict_counts_fallbacks: {
        title: 'A hidden write',
        bug: 'strict_counts_fallbacks',
        text: 'A write misses n2 and n3, so fallback nodes keep it. Then n1 dies, and client B reads from the remaining replicas.',
        script: [...OVERWRITE, '243000,drop,1,2,30,2', '243001,drop,1,3,30,2', '650000,kill,1', '700000,get,B,2,strict,status'],
    },
    resurrect_tombstone: {
        title: 'A deleted value returns',
        bug: 'resurrect_tombstone',
        text: 'A delete misses n3. Client B then reads through n3, which still has the value.',
        script: ['0,put,A,1,strict,status,old', '200000,delete,A,1,strict,status', '243000,drop,1,3,30,2', '300000,get,B,3,strict,status'],
    },
};
