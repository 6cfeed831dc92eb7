// No sentence of the lesson contradicts the clusters or a figure. It needs no browser: node --test tests/gate/story.mjs
//
// A world is the truth about one cluster. The page's pure functions get only what a source would report of it. The oracle reads
// their English output as a visitor does, and judges each sentence by the world. It uses no function of the page.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { linksOf } from '../../src/gate/lab/page/facts.js';
import { figureOf } from '../../src/gate/lab/page/figures.js';
import { advancePrice, KINDS, NO_PRICE } from '../../src/gate/lab/page/price.js';
import { storyOf } from '../../src/gate/lab/page/story.js';
import { otherLanguage, render, switchLanguage } from '../../src/gate/lab/page/words.js';

const FIVE = ['n1', 'n2', 'n3', 'n4', 'n5'];
const VIEWS = { computer: 'requests', link: 'requests', address: 'address', management: 'management', price: 'price' };
const [OLD, NEW] = [10, 77];

const subsetsOf = (items) => items.reduce((sets, item) => [...sets, ...sets.map((set) => [...set, item])], [[]]);
const pairsOf = (names) => names.flatMap((a, i) => names.slice(i + 1).map((b) => `${a} ${b}`));
const namesIn = (text) => text.match(/n\d+/g) ?? [];
const same = (a, b) => `${a}` === `${b}`;
const speak = (language) => otherLanguage() === language && switchLanguage();

let seed = 1;
const anyOf = (...choices) => choices[(seed = (seed * 48271) % 2147483647) % choices.length];

// ---- worlds ----

// The measurements are arbitrary, because a busy machine can produce any of them. `beyond` is one side of an ordered cut.
function makeWorld(id, { members = FIVE, off = [], paused = [], beyond = [], broken = [], lossy = [], skewed = [], ...chosen } = {}) {
    const near = members.filter((name) => !beyond.includes(name));
    const severed = pairsOf(members).filter((pair) => namesIn(pair).filter((name) => beyond.includes(name)).length === 1);
    const running = members.filter((name) => !off.includes(name) && !paused.includes(name));
    const homes = members.slice(-3);
    const world = {
        id, members, off, paused, lossy, skewed, running, homes, beyond,
        cut: severed.length ? [beyond, near].map((group) => group.map((name) => name.slice(1))).join('/') : '',
        broken: [...severed, ...broken],
        answered: anyOf(1, 1, 0.999, 0.9, 0.7, 0.5, 0.001, 0, null),
        stale: anyOf(0, 0.1),
        settled: anyOf(true, true, true, false),
        noticed: anyOf(true, true, false),
        change: anyOf('ok', 'ok', 'ok', 'ok', 'failed', 'pending', null),
        rate: anyOf(1, 1, 2, 3), // of each kind of message, from each running computer
        ...chosen,
    };
    world.isWhole = running.length === members.length && !world.cut && ![world.broken, lossy, skewed].flat().length;
    world.behind = homes.filter((name) => !running.includes(name) || beyond.includes(name));
    const hears = (a, b) => a === b || (running.includes(b) && !world.broken.includes([a, b].sort().join(' ')));
    world.lists = Object.fromEntries(running.filter((name) => id === 'ring' || name === 'n1').map((owner) =>
        [owner, Object.fromEntries(members.map((member) => [member, !world.noticed || hears(owner, member) ? 'alive' : 'dead']))]));
    return world;
}

const statesOf = ({ members, off, paused }) => Object.fromEntries(members.map((name) => [name, (off.includes(name) && 'off') || (paused.includes(name) ? 'hangs' : 'runs')]));

function newsOf(world, second) {
    const sent = Object.fromEntries(KINDS[world.id].map((kind) => [`control_${kind}_out`, world.rate * second]));
    const faultsAt = (name) => ['broken', 'lossy'].flatMap((effect) =>
        world[effect].filter((pair) => pair.includes(name)).map((pair) => ({ effect, from: pair.replace(name, '').trim() })));
    return {
        clock: second * 1e6,
        lab: { is: statesOf(world), cut: world.cut },
        nodes: Object.fromEntries(world.running.map((name) => [name, { at: second * 1e6, sent, faults: faultsAt(name) }])),
    };
}

// What panel.js would keep, after the cluster has been in each of these worlds for eight seconds.
function observe(...history) {
    let cluster = { price: NO_PRICE };
    history.forEach((world, i) => {
        const news = newsOf(world, 8 * i);
        const request = world.change === 'pending' ? undefined : { end: world.change, us: 4200 };
        cluster = {
            ...news.lab,
            id: world.id,
            hub: world.id === 'centre' ? 'n1' : '',
            known: true,
            links: linksOf(news.lab, news.nodes),
            disturbed: world.skewed,
            settled: world.settled,
            answered: world.answered,
            stale: world.stale,
            views: world.lists,
            homes: world.homes,
            octets: Object.fromEntries(world.homes.map((name) => [name, world.behind.includes(name) ? OLD : NEW])),
            answer: null,
            change: world.change && { octet: NEW, whole: world.isWhole, request, hasSpread: Boolean(request) },
            price: cluster.price,
        };
        cluster.price = advancePrice(cluster, news, world.isWhole);
    });
    return cluster;
}

// A world, and the page's knowledge of it after a quiet time.
function scene(id, faults = {}) {
    const world = makeWorld(id, faults);
    const quiet = makeWorld(id, { members: world.members, rate: world.rate, settled: true });
    return { world, cluster: observe(quiet, quiet, world) };
}

// ---- the oracle ----

const percentIn = (world) => parseInt(world.figure, 10);
const totalOf = (world, senders) => (world.id === 'ring' ? 5 : 3) * world.rate * senders.length;
const answersOf = (world) => new Set(Object.values(world.lists).map((list) => `${Object.values(list)}`)).size;
const isCutAround = (world, names) => same(world.beyond, names) && same(world.running, world.members);

// A link between two computers that are off has no fault, because a node loses its faults when it ends.
const isDamaged = (world, links) => links.some((pair) => namesIn(pair).some((name) => world.running.includes(name)));
const hasCutLinks = (world) => world.cut !== '' || isDamaged(world, world.broken);
const works = (world) => same(world.running, world.members) && world.isWhole;

function costRatio({ centre, ring }) {
    return totalOf(ring, ring.running) / totalOf(centre, centre.running);
}

// Claims about one cluster. The sentence names it, or else it is the cluster that the bold text is about.
const FAULTS = [
    [/^the centre is off/i, (world) => world.id === 'centre' && world.off.includes('n1')],
    [/^the centre is paused/i, (world) => world.id === 'centre' && world.paused.includes('n1')],
    [/^computers? (.*) (?:is|are) off/i, (world, names) => same(namesIn(names), world.off.filter((name) => world.id === 'ring' || name !== 'n1'))],
    [/^computers? (.*) (?:is|are) paused/i, (world, names) => same(namesIn(names), world.paused.filter((name) => world.id === 'ring' || name !== 'n1'))],
    [/^computers? (.*) ha(?:s|ve) (?:a )?slow disk/i, (world, names) => same(namesIn(names), world.skewed)],
    [/^computers? (.*) do(?:es)? not have it yet/i, (world, names) => same(namesIn(names), world.behind)],
    [/^some links are cut/i, hasCutLinks],
    [/^some links lose/i, (world) => isDamaged(world, world.lossy)],
    [/^The \w+ cluster answers every lookup/, (world) => percentIn(world) === 100],
    [/^The \w+ cluster answers most/, (world) => percentIn(world) > 50 && percentIn(world) < 100],
    [/^The \w+ cluster answers only some/, (world) => percentIn(world) > 0 && percentIn(world) < 75],
    [/^The \w+ cluster cannot answer any/, (world) => percentIn(world) === 0 || !world.running.length],
    [/^The \w+ cluster did not confirm/, (world) => world.change === 'failed'],
];

const CLAIMS = [
    [/^All computers are on/, ({ both }) => both.every((world) => same(world.running, world.members))],
    [/^All links work|^The links work again|^Nothing is broken now/, ({ both }) => both.every(works)],
    [/^The centre is a single point/, ({ centre }) => !centre.running.includes('n1') && !(percentIn(centre) > 0)],
    [/^Now try the centre/, ({ centre }) => centre.running.includes('n1')],
    [/so the others take over/, ({ ring }) => percentIn(ring) === 100 && !same(ring.running, ring.members)],
    [/^A lookup fails if too few/, ({ ring }) => percentIn(ring) !== 100 && ring.running.length < ring.members.length - 1],
    [/^What if links fail.* only (.*)\?/, ({ both, next }, names) => same(next.operands[0], namesIn(names)) && both.every(works)],
    [/^The network is cut in two/, ({ both }) => both.every((world) => world.cut)],
    [/^People who cannot reach the centre/, ({ centre }) => centre.cut && percentIn(centre) > 0 && percentIn(centre) < 100],
    [/^Both decentralised halves answer most/, ({ ring }) => percentIn(ring) > 75],
    [/^Some answers are stale/, ({ ring }) => ring.remark.includes('stale')],
    [/^For a fair comparison, repair/, ({ both, next }) => !both.every(works) && next.action === 'repair'],
    [/lost too many of its first members/, ({ ring }) => ring.members.filter((name) => FIVE.includes(name)).length <= 2],
    [/needs a new address/, ({ both }) => both.some(({ change }) => !change)],
    [/^An earlier change has reached only one/, ({ both }) => both.some(({ behind }) => !behind.length) && both.some(({ behind, homes }) => same(behind, homes))],
    [/^The new address is on its way/, ({ both }) => both.some(({ change }) => change === 'pending')],
    [/^Both clusters have stored/, ({ both }) => both.every(({ change }) => change === 'ok')],
    [/^Both clusters stored the new address within 5 ms|^Every computer that stores this name has/, ({ both }) => both.every(({ change, behind }) => change === 'ok' && !behind.length)],
    [/^The new address had to pass|went straight to/, ({ both }) => both.every(works)],
    [/^A computer catches up/, ({ both }) => both.some(({ behind }) => behind.length)],
    [/^Computer (n\d) has lost its links\./, ({ both }, name) => both.every((world) => isCutAround(world, [name]))],
    [/^Computer (n\d) has lost its links, and/, ({ both, ring }, name) => both.every((world) => isCutAround(world, [name])) && ring.unit.includes('different answers')],
    [/^(n\d) blames the others/, ({ ring }, name) => ring.members.every((other) => other === name || (ring.lists[name][other] === 'dead' && ring.lists[other][name] === 'dead'))],
    [/^The answer depends on whom/, ({ ring }) => answersOf(ring) > 1],
    [/^The centre (?:gives one answer|keeps one list)/, ({ centre }) => centre.figure === '1'],
    [/every computer keeps its own/, ({ ring }) => ring.figure === `${ring.members.length}`],
    [/^The lists agree again/, ({ ring, wasSplit }) => wasSplit && answersOf(ring) === 1],
    [/^Without a failure.* (\d+) % more/, (seen, more) => seen.both.every(works) && Math.abs(100 * costRatio(seen) - 100 - more) <= 0.5],
    [/^After (n\d) failed.* ([\d.]+) times/, (seen, name, ratio) =>
        seen.both.every((world) => same([...world.off, ...world.paused], name) && !hasCutLinks(world)) && Math.abs(costRatio(seen) - ratio) < 0.051],
    [/sent about as many/, (seen) => Math.abs(costRatio(seen) - 1) < 0.1],
    [/sent fewer/, (seen) => costRatio(seen) < 1],
    [/^Waiting until both clusters are calm/, ({ both }) => both.some(({ settled }) => !settled)],
];

// These hold in every state: questions, instructions, and statements about the designs.
const TIMELESS = new RegExp(`^(${['Watch the', 'Without an answer', 'Can one failed', 'Does the other', 'No computer is special', 'Choose a new one', 'The computers that store this name show',
    'Will these lists', 'The centralised cluster is easier', 'It has one list', 'Equal computers', 'All its computers must', 'With a centre, the other', 'The centre decides alone',
    'An earlier failure or', 'Each row is one kind'].join('|')})`);

const clusterNamedIn = (text) => ({ centralised: 'centre', decentralised: 'ring' })[text.match(/^(?:In t|T)he (\w+) cluster/)?.[1]];

// Returns a test of one sentence. `subject` is the cluster that the surrounding sentences name.
function judgeOf(sentence, subject) {
    const clause = sentence.replace(/^In the \w+ cluster, /, '');
    for (const [pattern, holds] of FAULTS) {
        const match = clause.match(pattern);
        if (match) return (seen) => (subject ? holds(seen[subject], ...match.slice(1)) : seen.both.some((world) => holds(world, ...match.slice(1))));
    }
    for (const [pattern, holds] of CLAIMS) {
        const match = sentence.match(pattern);
        if (match) return (seen) => holds(seen, ...match.slice(1));
    }
    assert.match(sentence, TIMELESS, 'the oracle knows no condition for this sentence');
    return () => true;
}

const judges = new Map();
const korean = new Map(); // The sentences behind each English text.

function judgesOf(text) {
    const sentences = text.split(/(?<=[.?…]) /);
    let subject = sentences.map(clusterNamedIn).find(Boolean);
    return sentences.map((sentence) => {
        subject = clusterNamedIn(sentence) ?? subject;
        return [sentence, judgeOf(sentence, subject)];
    });
}

function checkFigure(step, world) {
    if (!world.running.length) assert.equal(world.figure, '–');
    else if (step === 'management') assert.deepEqual([world.figure, Number(world.unit.match(/(\d+) different/)?.[1] ?? 1)], [`${Object.keys(world.lists).length}`, answersOf(world) || 1]);
    else if (VIEWS[step] === 'requests' && world.answered !== null) assert.ok(Math.abs(percentIn(world) - 100 * world.answered) < 1);
}

function checkButtons({ both, next, offersRepair, ...seen }) {
    assert.equal(offersRepair || next?.action === 'repair', !both.every(works), 'a repair is offered exactly if something has failed');
    if (next?.action === 'flip') assert.ok(seen[next.operands[0]].running.includes(next.operands[1]), 'the computer to switch off is on');
    if (['cut', 'failBoth'].includes(next?.action)) assert.ok(both.every((world) => works(world) && next.operands.flat().every((name) => world.members.includes(name))));
}

// Returns the text of the step, after checking it.
function tell(step, scenes, memory = {}) {
    const lesson = { step, wasSplit: anyOf(false, true), ...memory };
    const seen = { wasSplit: lesson.wasSplit };
    for (const { world, cluster } of scenes) {
        const { value, unit, remark } = figureOf(VIEWS[step], cluster);
        lesson[world.id] = cluster;
        seen[world.id] = Object.assign(world, { figure: render(value), unit: render(unit), remark: render(remark) });
    }
    const { happened, detail, next, offersRepair } = storyOf(lesson);
    const sentences = [...happened, ...detail];
    const text = sentences.map(render).join(' ');
    Object.assign(seen, { both: [seen.centre, seen.ring], next, offersRepair });
    try {
        if (!judges.has(text)) {
            judges.set(text, judgesOf(text));
            korean.set(text, sentences);
        }
        for (const [sentence, holds] of judges.get(text)) assert.ok(holds(seen), sentence);
        for (const world of seen.both) checkFigure(step, world);
        checkButtons(seen);
    } catch (error) {
        assert.fail(`${error.message}\nStep "${step}" says: ${text}\n${JSON.stringify(seen.both)}`);
    }
    return text;
}

function tellAll(...scenes) {
    for (const step of Object.keys(VIEWS)) tell(step, scenes);
}

// ---- the cases ----

const MEASURED = { settled: true, noticed: true, answered: 1, change: 'ok', rate: 1 };
const measured = (centre, ring) => [scene('centre', { ...MEASURED, ...centre }), scene('ring', { ...MEASURED, ...ring })];

speak('en');

test('every combination of decentralised computers that are off and links that are broken', () => {
    const centres = subsetsOf(['n1', 'n3']).flatMap((off) => Array.from({ length: 8 }, () => scene('centre', { off })));
    for (const off of subsetsOf(FIVE)) {
        for (const broken of subsetsOf(pairsOf(FIVE))) tellAll(anyOf(...centres), scene('ring', { off, broken }));
    }
});

test('every such combination in the centralised cluster', () => {
    for (const off of subsetsOf(FIVE)) {
        for (const broken of subsetsOf(pairsOf(FIVE).slice(0, 4))) tellAll(scene('centre', { off, broken }), scene('ring', { off: anyOf([], off) }));
    }
});

test('every pair of sets of computers that are off, and every cut of one or both clusters', () => {
    const sets = subsetsOf(FIVE);
    for (const left of sets) {
        for (const right of sets) {
            tellAll(scene('centre', { off: left }), scene('ring', { off: right }));
            tellAll(scene('centre', { off: left, beyond: right }), scene('ring', { off: left, beyond: right }));
            tellAll(scene('centre', { beyond: left }), scene('ring', { beyond: right }));
        }
    }
});

test('the experiments and other kinds of faults, after members have left or joined', () => {
    for (const members of subsetsOf([...FIVE, 'n6']).slice(1)) {
        const only = (names) => names.filter((name) => members.includes(name));
        for (const name of members) {
            const faults = [{}, { off: [name] }, { paused: [name] }, { skewed: [name] }, { beyond: [name] }, { beyond: only(FIVE.slice(1)).slice(0, 2) }, { lossy: pairsOf(members).slice(0, 1) }];
            for (const fault of faults) tellAll(scene('centre', members.includes('n6') ? {} : fault), scene('ring', { members, ...fault }));
        }
    }
});

test('the main path reaches its conclusions, whatever is measured', () => {
    const texts = new Set();
    const path = { computer: { off: ['n1'] }, link: { beyond: ['n2', 'n3'] }, address: {}, management: { beyond: ['n3'] }, price: { off: ['n3'] } };
    for (let round = 0; round < 300; round++) {
        for (const [step, fault] of Object.entries(path)) texts.add(tell(step, [scene('centre', fault), scene('ring', anyOf(fault, {}))]));
    }
    for (const conclusion of ['single point', 'others take over', 'Both decentralised halves', 'went straight', 'blames the others', 'times as many', 'sent fewer']) {
        assert.ok([...texts].some((text) => text.includes(conclusion)), conclusion);
    }
});

test('a fault that the step has not asked for is named', () => {
    assert.match(tell('computer', measured({ beyond: ['n3'] }, { beyond: ['n3'] })), /^In the centralised cluster, some links are cut\. In the decentralised cluster, some links are cut/);
    assert.match(tell('computer', measured({ off: FIVE.slice(1), answered: 0 }, { off: ['n1', 'n2', 'n3'] })),
        /^In the centralised cluster, computers n2, .* cannot answer any lookups\. In the decentralised cluster, computers n1, n2 and n3 are off/);
    assert.match(tell('link', measured({}, { broken: pairsOf(FIVE).slice(0, 4) })), /^Some links are cut/);
    assert.match(tell('price', measured({}, { off: ['n5'] })), /decentralised cluster, computer n5 is off/);
    assert.match(tell('address', measured({ off: FIVE.slice(2), change: null }, { change: null })), /An earlier change has reached only one cluster/);
    assert.match(tell('address', measured({}, { off: ['n1'] })), /Every computer that stores this name has the new address/);
    assert.match(tell('address', measured({}, { off: ['n1', 'n4'] })), /computer n4 does not have it yet/);
});

test('a cut whose faults were cleared is not taken for the experiment', () => {
    const [centre, ring] = measured({ beyond: ['n3'] }, { beyond: ['n3'] });
    ring.cluster.links = linksOf(ring.cluster, Object.fromEntries(FIVE.map((name) => [name, { faults: [] }])));
    assert.doesNotMatch(tell('management', [centre, ring]), /has lost its links/);
});

test('the count after a failure lasts only as long as that failure', () => {
    const failedAfter = (...faults) => observe(...[{}, {}, ...faults].map((fault) => makeWorld('ring', { ...MEASURED, ...fault }))).price.failure?.failed;
    assert.deepEqual(failedAfter({ off: ['n5'] }, { off: ['n5'] }), ['n5']);
    assert.deepEqual(failedAfter({ off: ['n5'] }, {}, { off: ['n3'] }), ['n3']);
    for (const next of [{}, { off: ['n3'] }, { off: ['n3', 'n5'] }, { off: ['n5'], beyond: ['n2'] }, { members: FIVE.slice(0, 4) }]) {
        assert.equal(failedAfter({ off: ['n5'] }, next), undefined);
    }
});

test('without news, there are no figures and no buttons', () => {
    const [centre, ring] = measured({}, {}).map(({ cluster }) => ({ ...cluster, known: false }));
    for (const [step, view] of Object.entries(VIEWS)) {
        const { happened, next, offersRepair } = storyOf({ step, centre, ring, silent: true });
        assert.deepEqual([render(happened[0]), next, Boolean(offersRepair)], ['Waiting for the clusters to answer …', null, false]);
        assert.deepEqual([centre, ring].map((cluster) => figureOf(view, cluster).value), ['–', '–']);
    }
});

test('each Korean text has the names and the numbers of the English one', () => {
    const factsIn = (text) => [...new Set(text.match(/n?\d+(\.\d+)?/g))].sort();
    speak('ko');
    assert.ok(korean.size > 1000);
    for (const [english, sentences] of korean) {
        const text = sentences.map(render).join(' ');
        assert.deepEqual(factsIn(text), factsIn(english), text);
        assert.doesNotMatch(text.replace('www.gureum.example', ''), /[a-z]{2}|[{}]|NaN/);
        assert.doesNotMatch(text, /[13678][가는] |[2459][이은] /, 'a particle fits its digit');
    }
});
