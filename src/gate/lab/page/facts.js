// Facts about the lesson's clusters. The functions are pure. panel.js observes a cluster as this data:
//
//   id, hub     'centre' and 'n1', or 'ring' and ''
//   known       whether the cluster exists and the source reports on it; if not, the other members mean nothing
//   is          the state of each member: {n1: 'runs', n2: 'off', n3: 'hangs'}
//   cut         the network partition that was ordered, such as '2,3/1,4,5', or ''
//   links       the links that do not work, from linksOf: {'n1 n2': 'broken', 'n1 n3': 'lossy'}
//   disturbed   the computers with a slow disk or a wrong clock
//   settled     whether the measured shares count only requests since the last change of the above
//   answered    the share of the requests that were answered, or null
//   stale       the share of those answers that were outdated
//   views       what each computer that answers believes of each member: {n1: {n1: 'alive', n2: 'dead'}}
//   homes       the computers that store the watched name
//   octets      the address that each of them was last seen to store
//   answer      the latest lookup of the watched name, or null
//   change      the visitor's change of that address, or null: {octet, whole, request, hasSpread}
//   price       the counts of price.js

export const WATCHED_NAME = 'www.gureum.example'; // As in gate/lab/lookups.c.

export const membersOf = ({ is }) => Object.keys(is);
export const inState = (cluster, state) => membersOf(cluster).filter((name) => cluster.is[name] === state);
export const downIn = (cluster) => membersOf(cluster).filter((name) => cluster.is[name] !== 'runs');
export const hasInjectedFaults = ({ cut, links, disturbed }) => cut !== '' || Object.keys(links).length > 0 || disturbed.length > 0;
export const isWhole = (cluster) => !downIn(cluster).length && !hasInjectedFaults(cluster);

// The names as cluster.sh takes them.
export const numbersOf = (names) => names.map((name) => name.slice(1)).join();

// Returns the orders that repair a cluster, each as [order, names]. Only running nodes can end their faults, and only with their hub.
// The others start last, because faults could keep them out.
export function repairOrders(cluster, endsFaults) {
    const off = inState(cluster, 'off');
    const orderFor = (order, names) => (names.length ? [[order, names]] : []);
    return [...orderFor('resume', inState(cluster, 'hangs')), ...orderFor('start', off.filter((name) => name === cluster.hub)),
        ...(endsFaults ? [['heal-all', []]] : []), ...orderFor('start', off.filter((name) => name !== cluster.hub))];
}

// ---- links ----

const pairsOf = (names) => names.flatMap((a) => names.filter((b) => a < b).map((b) => [a, b]));
const groupsOf = (cut) => (cut ? cut.split('/').map((group) => group.split(',').map((number) => `n${number}`)) : []);

// `nodes` has the reports of gate/lab/node_poll.h. They overrule the ordered cut, because anybody can change a node's faults.
export function linksOf({ is, cut }, nodes) {
    const groups = groupsOf(cut);
    const sideOf = (name) => groups.findIndex((group) => group.includes(name));
    function effectsAt(to, from) {
        const faults = nodes[to]?.faults;
        if (faults) return faults.filter((fault) => (fault.from ?? from) === from).map(({ effect }) => effect);
        return sideOf(to) !== sideOf(from) && Math.min(sideOf(to), sideOf(from)) >= 0 ? ['broken'] : [];
    }
    return Object.fromEntries(pairsOf(Object.keys(is)).flatMap(([a, b]) => {
        const effects = [...effectsAt(a, b), ...effectsAt(b, a)];
        const worst = ['broken', 'lossy'].find((effect) => effects.includes(effect));
        return worst ? [[`${a} ${b}`, worst]] : [];
    }));
}

// The order that cuts these computers off. The people on the right stay with the first group.
export const cutAround = (cluster, names) => `${numbersOf(names)}/${numbersOf(membersOf(cluster).filter((name) => !names.includes(name)))}`;

// Whether these computers are cut off, and nothing else has failed.
export function isOnlyCutAround(cluster, names) {
    const linkBetween = (a, b) => (names.includes(a) === names.includes(b) ? undefined : 'broken');
    return cluster.cut === cutAround(cluster, names) && !downIn(cluster).length && !cluster.disturbed.length &&
        pairsOf(membersOf(cluster)).every(([a, b]) => cluster.links[`${a} ${b}`] === linkBetween(a, b));
}

// ---- lists ----

export const beliefOf = (state) => (['alive', 'suspect'].includes(state) ? state : 'dead');
export const ownersOf = (cluster) => (cluster.hub ? [cluster.hub] : membersOf(cluster));

// The lists that the table shows, each with one belief for each member.
export const listsOf = (cluster) => ownersOf(cluster).filter((owner) => cluster.views[owner])
    .map((owner) => membersOf(cluster).map((member) => beliefOf(cluster.views[owner][member])));

export const differentLists = (cluster) => new Set(listsOf(cluster).map(String)).size;
