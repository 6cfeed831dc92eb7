// The steps of the guided tour: exercises 1 to 6 and 12 of docs/course/labs.md. Each step starts on a healthy cluster, and
// chooses its nodes from that cluster, so the steps work in any order. tour.js documents the `tour` argument.
import * as carts from './carts.js';
import { inState } from './facts.js';
import { percent } from './figures.js';
import * as keys from './keys.js';
import * as load from './load.js';

const RATE = 200; // requests per second
const MEASURED_S = 4;

const listOf = (names) => new Intl.ListFormat('en-GB').format(names);
const secondsSince = (start) => ((Date.now() - start) / 1000).toFixed(1);
const nodeIn = (view, name) => view.nodes.find((node) => node.name === name);
const seenAs = (name, state) => (view) => {
    const reports = Object.values(nodeIn(view, name).seen_by);
    return reports.length > 0 && reports.every((report) => report === state);
};
const isSplit = (small, large) => (view) =>
    small.every((a) => large.every((b) => nodeIn(view, a).seen_by[b] === 'dead' && nodeIn(view, b).seen_by[a] === 'dead'));

// The result of the requests since the gateway's clock showed `start`.
async function outcomeSince(tour, start) {
    await tour.until(() => load.tallySince(start).seconds >= MEASURED_S);
    const { answered, all } = load.tallySince(start);
    return `${answered.toLocaleString()} of ${all.toLocaleString()} requests were answered`;
}

// A request that the step depends on.
async function succeed(request) {
    const answer = await keys.request(request);
    if (answer.status !== 'ok') throw new Error(`the ${request.order} failed: ${answer.message ?? answer.status}`);
    return answer;
}

// Waits until the replicas of the key panel agree, and returns their value, which must be one that the step has written.
async function agreedValue(tour, written) {
    const values = () => new Set(keys.shown.place?.copies.filter((copy) => copy.home).map((copy) => copy.value));
    await tour.until(() => values().size === 1 && !values().has(undefined));
    const [value] = values();
    if (!written.includes(value)) throw new Error('another client has written the key');
    return value;
}

async function killInBothClusters(tour) {
    const { centre, ring } = tour.networks;
    const answered = async (network) => {
        await tour.until(() => network.is.n1 === 'off' && network.settled && network.answered !== null);
        return `${percent(network.answered)} %`;
    };
    await tour.ask('Both clusters receive the same requests. In the first cluster, the centre (also called the hub) coordinates all of them.', 'Kill the centre');
    await tour.command('kill', ['n1'], 'centre');
    tour.report(`Centralised: ${await answered(centre)} of the requests are answered, although ${inState(centre, 'runs').length} nodes are running.`);
    await tour.ask('Now kill a node in the cluster without a centre.', 'Kill n1');
    await tour.command('kill', ['n1']);
    tour.report(`Decentralised: ${await answered(ring)} of the requests are answered.`);
}

async function killUnderLoad(tour) {
    const [victim] = tour.expendable();
    await load.setRate(RATE);
    await tour.ask('In a centralised cluster, every request fails while the hub is down. This cluster has no hub.', `Kill ${victim}`);
    const start = load.gatewayTime();
    await tour.command('kill', [victim]);
    tour.report(`${victim} is down, and ${await outcomeSince(tour, start)}.`);
}

async function detectFailures(tour) {
    const [crashed, hung] = tour.expendable().slice(-2);
    await tour.ask('Each column of the table is one node’s view of the others. No node monitors the cluster.', `Kill ${crashed}`);
    let start = Date.now();
    await tour.command('kill', [crashed]);
    await tour.until(seenAs(crashed, 'dead'));
    tour.report(`After ${secondsSince(start)} s, gossip had spread to all nodes that ${crashed} is dead.`);
    await tour.ask('A paused node is only silent, like a slow one. Watch the table change to ? (suspect) and ✕ (dead).', `Pause ${hung}`);
    start = Date.now();
    await tour.command('pause', [hung]);
    await tour.until(seenAs(hung, 'dead'));
    tour.report(`After ${secondsSince(start)} s, all nodes considered ${hung} dead, although its process still exists.`);
    await tour.ask(`The other nodes are wrong about ${hung}. Only ${hung} itself can correct them.`, `Resume ${hung}`);
    await tour.command('resume', [hung]);
    await tour.until(seenAs(hung, 'alive'));
    tour.report(`${hung} refuted the rumour with a higher incarnation number, and all nodes see it as alive.`);
}

async function handOff(tour) {
    const key = 'course/53';
    const { homes } = await keys.locate(key);
    const victim = tour.expendable().find((name) => homes.includes(name));
    await tour.ask(`Each tick on the ring is a virtual node. The walk from the hash of ${key} finds the key’s replicas.`, 'Put the key');
    await succeed({ order: 'put', key, value: 'first' });
    tour.report(`The replicas are ${listOf(homes)}. Every node and client computes the same preference list.`);
    await tour.ask('What happens to a write while one of the replicas is down?', `Kill ${victim}, and put again`);
    await tour.command('kill', [victim]);
    await tour.until(seenAs(victim, 'dead'));
    const hint = (await succeed({ order: 'put', key, value: 'second' })).trace.find((event) => event.kind === 'hint');
    tour.report(hint ? `The put succeeded. The fallback node ${hint.node} stores it as a hint for ${hint.other}.` : `The put succeeded without ${victim}.`);
    await tour.ask(`${victim} has missed the value “second”.`, `Start ${victim}`);
    await tour.command('start', [victim]);
    await agreedValue(tour, ['second']);
    tour.report(`${victim} has “second” now, although no client wrote the key again (hinted handoff).`);
}

async function partitionNetwork(tour) {
    const key = 'city';
    const { homes } = await keys.locate(key);
    if (homes.length !== 3) throw new Error(`it needs three replicas of each key, and this cluster keeps ${homes.length}`);
    const small = homes.slice(-2).sort();
    const large = tour.names().filter((name) => !small.includes(name));
    const put = async (via, value, strict) => {
        const { status } = await keys.request({ order: 'put', key, value, via, strict });
        return `${value} through ${via} ${status === 'ok' ? 'succeeded' : `failed (${status})`}`;
    };
    const read = async (via) => (await succeed({ order: 'get', key, via })).value;
    await succeed({ order: 'put', key, value: 'none' });
    await tour.ask(`The key ${key} holds a city’s name, on the replicas ${listOf(homes)}. Separate two of them from all other nodes.`, `Isolate ${listOf(small)}`);
    await tour.command('partition', [small, large]);
    await tour.until(isSplit(small, large));
    tour.report('Each side has declared the other side dead.');
    await tour.ask('A strict quorum needs two of the key’s three replicas. Which side can write?', 'Strict put on both sides');
    tour.report(`Strict puts of two cities: ${await put(large[0], 'Jeju', true)}; ${await put(small[0], 'Daegu', true)}. The replicas decide, not the size of a side.`);
    await tour.ask('A sloppy quorum lets any reachable node substitute for a replica.', 'Sloppy put on both sides');
    const puts = `${await put(small[0], 'Seoul')}; ${await put(large[0], 'Busan')}`;
    const reads = [await read(small[0]), await read(large[0])];
    if (reads[0] === reads[1]) throw new Error(`both sides read ${reads[0]}, so they are no longer separated`);
    tour.report(`Sloppy: ${puts}. The sides now read ${listOf(reads)}.`);
    await tour.ask('The two sides disagree. Which value survives?', 'Heal the network');
    await tour.command('heal');
    const winner = await agreedValue(tour, reads);
    await read(large[0]); // The panel would otherwise keep the trace of a get during the network partition.
    tour.report(`All replicas have ${winner}: the last write wins, and the other write is discarded.`);
}

async function grow(tour) {
    const before = tour.names();
    const isSettled = (count) => (view) => view.phase === 'stable' && view.nodes.length === count && view.nodes.every((node) => node.ring === 'normal');
    await load.setRate(RATE);
    await tour.ask('The cluster is under load. A new node places its virtual nodes all around the ring.', 'Add a node');
    let start = load.gatewayTime();
    await tour.command('add');
    const added = (await tour.until(isSettled(before.length + 1))).nodes.find((node) => !before.includes(node.name));
    tour.highlight(added.name);
    tour.report(`${added.name} took ${(added.share * 100).toFixed(1)} % of the replicas, about 1/${before.length + 1}. Meanwhile ${await outcomeSince(tour, start)}.`);
    await tour.ask(`The long ticks are the virtual nodes of ${added.name}. A node that leaves streams its data to the other nodes first.`, `Decommission ${added.name}`);
    start = load.gatewayTime();
    await tour.command('leave', [added.name]);
    await tour.until(isSettled(before.length));
    tour.report(`${added.name} has left, and ${await outcomeSince(tour, start)}.`);
}

async function measureGossip(tour) {
    const rates = [];
    await tour.ask('With or without requests from clients, the nodes keep probing each other, because no hub watches them.', 'Measure the gossip');
    const end = Date.now() + MEASURED_S * 1000;
    await tour.until((view) => rates.push(view.gossip_bytes_per_s / view.nodes.length) && Date.now() >= end);
    const mean = rates.reduce((sum, rate) => sum + rate) / rates.length;
    tour.report(`Each node sends and receives ${Math.round(mean)} bytes per second for gossip. The manual’s page “Benchmarks” compares this with a centralised cluster.`);
}

async function shareCart(tour) {
    const [small, large] = [tour.names().slice(0, 2), tour.names().slice(2)];
    const sides = [{ title: `Alice’s side: ${listOf(small)}`, nodes: small }, { title: `Bob’s side: ${listOf(large)}`, nodes: large }];
    async function drawUntilReplicasAgree() {
        for (let tries = 0; tries < 240; tries++) {
            const values = await carts.draw([{ title: 'On every replica', nodes: tour.names() }]);
            if (values) return values;
            await tour.until(() => true);
        }
        throw new Error('the replicas still differ');
    }
    carts.clear();
    await carts.fill(small[0], ['bread', 'jam']);
    await drawUntilReplicasAgree();
    await tour.ask('Alice and Bob share a cart, stored as a plain key, a causal key and a set. Separate them.', `Isolate ${listOf(small)}`);
    await tour.command('partition', [small, large]);
    await tour.until(isSplit(small, large));
    await carts.draw(sides);
    await tour.ask('Alice adds milk. Then Bob adds eggs, and removes the jam.', 'Change the cart on both sides');
    await carts.change(small[0], { add: 'milk' });
    await carts.change(large[0], { add: 'eggs', remove: 'jam' });
    await carts.draw(sides);
    tour.report('Both sides have acknowledged every change.');
    await tour.ask('Predict what each of the three carts contains after the replicas have merged.', 'Heal the network');
    await tour.command('heal');
    const [plain, siblings, members] = await drawUntilReplicasAgree();
    if (siblings.length !== 2) throw new Error('the two changes were not concurrent, so the sides were not separated');
    tour.report(`Last write wins keeps ${plain[0]}. The causal key keeps ${siblings.length} siblings. The set merges to ${listOf(members)}.`);
}

// `panel` is the part of the page that the step shows: networks, views, key, load or carts.
export const stepsFor = (hasCentre) => [
    { title: 'Single point of failure', panel: hasCentre ? 'networks' : 'load', run: hasCentre ? killInBothClusters : killUnderLoad, question: 'Is there a node whose failure stops the decentralised cluster?' },
    { title: 'Failure detection by gossip', panel: 'views', run: detectFailures, question: 'Why is a node suspected before it is declared dead?' },
    { title: 'Consistent hashing and hints', panel: 'key', run: handOff, question: 'Which node chose the fallback node?' },
    { title: 'Quorums and the CAP theorem', panel: 'key', run: partitionNetwork, question: 'For which data would you choose a sloppy quorum, and for which a strict one?' },
    { title: 'Rebalancing', panel: 'load', run: grow, question: 'How many keys would move if each key were stored on node hash(key) mod n?' },
    { title: 'The price of decentralisation', panel: 'views', run: measureGossip, question: 'At what size, and for what purpose, would you choose a centralised design?' },
    { title: 'Concurrent writes', panel: 'carts', run: shareCart, question: 'An application merges the two siblings by taking their union. What happens to the jam? (Exercise 12 of the course.)' },
];
