// What the lesson says and offers, as a pure function of what it has observed. tests/gate/story.mjs checks every sentence against
// the state, so a sentence that is added here needs its condition there.
//
// The state is {step, centre, ring, silent, busy, trouble, refusal, wasSplit, onward}: beside.js describes these, and facts.js
// the two clusters. A button depends only on faults and lists, and never on a measured share, which can change under the pointer.
import { differentLists, downIn, hasInjectedFaults, inState, isOnlyCutAround, isWhole, listsOf, membersOf, ownersOf, WATCHED_NAME } from './facts.js';
import { GROWTH } from './growth.js';
import { COUNT_S, isComplete, total } from './price.js';
import { sentence as s } from './words.js';

export const STEPS = ['computer', 'link', 'address', 'management', 'price', 'growth', 'summary'];

const BOTH_HALVES_ANSWER = 0.8; // Each half sends half of the lookups, so above this share neither can have lost most of its own.
const ALIKE = 0.05; // Rates that differ by less are called alike.

const button = (label, action, ...operands) => ({ label, action, operands });
const onTo = (step) => button(s('next', s(step)), 'enter', step);
const REPAIR = button(s('repair'), 'repair');

// Without a button, the visitor has to wait.
const story = (happened, detail, next = null) => ({ happened: [happened].flat(), detail: [detail].flat(), next });

// ---- what has failed ----

const about = (names, one, several) => (names.length ? [s(names.length > 1 ? several : one, names)] : []);
const within = ({ id }, [first, ...rest]) => (first ? [s('inCluster', s(`${id}Adjective`), first), ...rest] : []);

function faultsOf(cluster) {
    const { hub, is, cut, links, disturbed } = cluster;
    const others = (state) => inState(cluster, state).filter((name) => name !== hub);
    return [
        ...(hub && is[hub] !== 'runs' ? [s(is[hub] === 'hangs' ? 'hubPaused' : 'hubOff')] : []),
        ...about(others('off'), 'oneOff', 'severalOff'),
        ...about(others('hangs'), 'onePaused', 'severalPaused'),
        ...(cut || Object.values(links).includes('broken') ? [s('someCut')] : []),
        ...(Object.values(links).includes('lossy') ? [s('someLossy')] : []),
        ...about(disturbed, 'oneDisturbed', 'severalDisturbed'),
    ];
}

const accountOf = (clusters) => clusters.flatMap((cluster) => within(cluster, faultsOf(cluster)));
const askForRepair = ({ centre, ring }) => story(accountOf([centre, ring]), s('repairFirst'), REPAIR);

// The computers that the lesson can fail in both clusters. The visitor may have changed the members.
const sharedBy = ({ centre, ring }) => membersOf(centre).filter((name) => name !== centre.hub && name in ring.is);

function victimOf(lesson) {
    const shared = membersOf(lesson.ring).length > 1 ? sharedBy(lesson) : [];
    return shared.includes('n3') ? 'n3' : shared.at(-1);
}

// ---- steps 1 and 2 ----

const isRunning = (cluster) => inState(cluster, 'runs').length > 0;
const isMeasured = (cluster) => cluster.settled && cluster.answered !== null;
const shareOf = (cluster) => (isRunning(cluster) ? cluster.answered : 0);

function effectOn(cluster) {
    const share = shareOf(cluster);
    const key = { 0: 'answersNone', 1: 'answersAll' }[share] ?? (share > 0.6 ? 'answersMost' : 'answersSome');
    return s(key, s(`${cluster.id}Adjective`));
}

// The story names an effect only after the figures have shown it.
function outcome(cluster, detail, next) {
    if (isRunning(cluster) && !isMeasured(cluster)) return story(faultsOf(cluster), s('watch'));
    return story([...faultsOf(cluster), effectOn(cluster)], detail, next);
}

// The main path has already explained a centre that is off. Any other fault of that cluster must be named beside the ring's.
function ringOutcome({ centre, ring }, detail, next) {
    const both = [centre, ring];
    if (downIn(centre).every((name) => name === centre.hub)) return outcome(ring, detail, next);
    if (both.some((cluster) => isRunning(cluster) && !isMeasured(cluster))) return story(accountOf(both), s('watch'));
    return story(both.flatMap((cluster) => [...accountOf([cluster]), effectOn(cluster)]), detail, next);
}

function whyRingAnswers(ring) {
    if (shareOf(ring) === 1) return s(ring.homes.length > 1 ? 'takeOver' : 'watch');
    return s(downIn(ring).length > 1 ? 'tooMany' : 'watch');
}

// For faults that the step has not asked for.
function otherFaultsStory(lesson) {
    const faulty = [lesson.centre, lesson.ring].filter((cluster) => !isWhole(cluster));
    return faulty.length === 1 && isMeasured(faulty[0]) ? outcome(faulty[0], s('repairFirst'), REPAIR) : askForRepair(lesson);
}

function computerStory(lesson) {
    const { centre, ring } = lesson;
    if ([centre, ring].some(hasInjectedFaults)) return otherFaultsStory(lesson);
    if (downIn(ring).length > 2 || !isRunning(ring)) return ringOutcome(lesson, whyRingAnswers(ring), REPAIR);
    if (downIn(centre).includes(centre.hub)) {
        if (!isWhole(ring)) return ringOutcome(lesson, whyRingAnswers(ring), onTo('link'));
        const victim = membersOf(ring)[1] ?? membersOf(ring)[0];
        return outcome(centre, s(shareOf(centre) === 0 ? 'singlePoint' : 'watch'), button(s('switchOff', victim), 'flip', 'ring', victim));
    }
    const offHub = button(s('switchOffHub'), 'flip', 'centre', centre.hub);
    if (!isWhole(ring)) return ringOutcome(lesson, s('tryHub'), offHub);
    return isWhole(centre) ? story(s('allOn'), s('askComputer'), offHub) : outcome(centre, s('tryHub'), offHub);
}

function halvesStory({ centre, ring }) {
    if (!isMeasured(centre) || !isMeasured(ring)) return story(s('isCut'), s('watch'));
    return story(s('isCut'), [
        centre.answered > 0 && centre.answered < 1 ? s('beyondCentre') : effectOn(centre),
        ring.answered > BOTH_HALVES_ANSWER ? s('bothHalves') : effectOn(ring),
        ...(ring.stale ? [s('whyStale')] : []),
    ], onTo('address'));
}

function linkStory(lesson) {
    const both = [lesson.centre, lesson.ring];
    const beyond = sharedBy(lesson).slice(0, 2);
    if (both.every((cluster) => isOnlyCutAround(cluster, beyond))) return halvesStory(lesson);
    if (!both.every(isWhole)) return otherFaultsStory(lesson);
    if (!beyond.length || beyond.length === membersOf(lesson.ring).length) return story(s('linksWork'), s('tooFew'), onTo('address'));
    return story(s('linksWork'), s('askLink', beyond), button(s('cut'), 'cut', beyond));
}

// ---- step 3 ----

const behindIn = ({ homes, octets, change }) => homes.filter((name) => octets[name] !== change.octet);

const addressesIn = ({ homes, octets }) => new Set(homes.map((name) => octets[name]).filter(Boolean));

function haveOtherAddresses({ centre, ring }) {
    const [left, right] = [centre, ring].map(addressesIn);
    return left.size > 0 && right.size > 0 && left.isDisjointFrom(right);
}

function addressStory(lesson) {
    const both = [lesson.centre, lesson.ring];
    const changeAddress = button(s('changeAddress'), 'changeAddress');
    if (!both.every(({ change }) => change)) {
        return story(s('moves', WATCHED_NAME), [...(haveOtherAddresses(lesson) ? [s('otherAddresses')] : []), s('askAddress')], changeAddress);
    }
    if (!both.every(({ change }) => change.hasSpread)) return story(s('spreading'), s('watchAddress'));
    const failures = both.filter(({ change }) => change.request.end === 'failed').map(({ id }) => s('notSpread', s(`${id}Adjective`)));
    if (failures.length) {
        return both.every(isWhole) ? story(failures, s('changeOnceMore'), changeAddress) : story(failures, [...accountOf(both), s('repairFirst')], REPAIR);
    }
    const behind = both.flatMap((cluster) => within(cluster, about(behindIn(cluster), 'oneBehind', 'severalBehind')));
    if (behind.length) return story(s('spreadPartly'), [...behind, s(both.every(isWhole) ? 'watchAddress' : 'catchesUp')], onTo('management'));
    const tookMs = Math.ceil(Math.max(...both.map(({ change }) => change.request.us)) / 1000);
    return story(s('spread', tookMs), s(both.every(({ change }) => change.whole) ? 'howSpread' : 'allHaveIt'), onTo('management'));
}

// ---- step 4 ----

// Whether the isolated computer and the others have both noticed the failure.
function haveNoticed({ centre, ring }, victim) {
    const blames = (owner, member) => ring.views[owner]?.[member] === 'dead';
    const others = membersOf(ring).filter((name) => name !== victim);
    return centre.views[centre.hub]?.[victim] === 'dead' && others.every((name) => blames(name, victim) && blames(victim, name)) && differentLists(ring) > 1;
}

function seesAllAlive(cluster) {
    const lists = listsOf(cluster);
    return lists.length === ownersOf(cluster).length && lists.flat().every((belief) => belief === 'alive');
}

function managementStory(lesson) {
    const both = [lesson.centre, lesson.ring];
    const victim = victimOf(lesson);
    if (victim && both.every((cluster) => isOnlyCutAround(cluster, [victim]))) {
        return haveNoticed(lesson, victim) ? story(s('listsDiffer', victim), s('whomToBelieve', victim), button(s('mend'), 'repair'))
            : story(s('isolated', victim), s('watchLists'));
    }
    if (!both.every(isWhole)) return askForRepair(lesson);
    if (lesson.wasSplit) return both.every(seesAllAlive) ? story(s('listsAgree'), s('whyEasier'), onTo('price')) : story(s('mended'), s('watchLists'));
    return victim ? story(s('oneOrMany'), s('askLists'), button(s('isolate', victim), 'cut', [victim])) : story(s('oneOrMany'), s('tooFew'), onTo('price'));
}

// ---- step 5 ----

// Only the same failure of one computer allows a comparison.
function failedInBoth({ centre, ring }) {
    const [victim] = downIn(ring);
    const isOnlyFault = (cluster) => `${downIn(cluster)}` === victim && cluster.is[victim] === ring.is[victim] && !hasInjectedFaults(cluster);
    return victim !== centre.hub && [centre, ring].every(isOnlyFault) ? victim : undefined;
}

function priceStory(lesson) {
    const { centre, ring } = lesson;
    const both = [centre, ring];
    const have = (phase) => both.every(({ price }) => isComplete(price[phase]));
    const ratio = (phase) => total(ring.price[phase]) / total(centre.price[phase]);
    const noMore = (phase, next) => story(s(ratio(phase) < 1 - ALIKE ? 'costsLess' : 'costsAlike'), s('countsVary'), next);
    if (both.every(isWhole)) {
        if (!have('quiet') || !both.every(({ price }) => price.beforeFailure)) {
            return story(both.some(({ price }) => price.quiet && !isComplete(price.quiet)) ? s('counting', COUNT_S) : s('settling'), s('watchRates'));
        }
        const victim = victimOf(lesson);
        const next = victim ? button(s('switchOffBoth', victim), 'failBoth', victim) : onTo('growth');
        return ratio('quiet') > 1 + ALIKE ? story(s('costsMore', Math.round(100 * (ratio('quiet') - 1))), s('whyMore'), next) : noMore('quiet', next);
    }
    const failed = failedInBoth(lesson);
    if (!failed || !both.every(({ price }) => price.beforeFailure)) return askForRepair(lesson);
    if (!have('failure')) return story([...faultsOf(ring), s('counting', COUNT_S)], s('watchRates'));
    if (ratio('failure') <= 1 + ALIKE) return noMore('failure', onTo('growth'));
    const { indirect, gossip } = ring.price.failure.rates;
    return story(s('costsMoreAfter', ratio('failure').toFixed(1), failed), s(indirect && gossip ? 'whyMoreAfter' : 'watchRates'), onTo('growth'));
}

// ---- the whole lesson ----

function startStory({ centre, trouble }) {
    if (centre.known || !trouble) return story(s('starting', s(centre.known ? 'ringAdjective' : 'centreAdjective')), s('takesSeconds'));
    if (trouble.includes('little memory')) return story(s('littleMemory'), s('needsMemory'), button(s('startIt'), 'startCentre', 'centre-anyway'));
    return story(s('notStarted'), trouble, button(s('tryAgain'), 'startCentre', 'centre'));
}

const LIVE_STEPS = { computer: computerStory, link: linkStory, address: addressStory, management: managementStory, price: priceStory };
const WATCH = { computer: 'watch', link: 'watch', address: 'watchAddress', management: 'watchLists', price: 'watchRates' };

// Returns {happened, detail, next, offersRepair, offersChange}: two lists of sentences, the main button as {label, action, operands}
// or null, and whether the other two buttons apply.
export function storyOf(lesson) {
    const { step, centre, ring, silent, busy, refusal, onward } = lesson;
    if (step === 'summary') return story(s('sameChoice'), s('dns'), button(s('next', s(onward)), 'leave'));
    if (step === 'growth') return story(s('grows', GROWTH.nodes[0], GROWTH.nodes.at(-1)), s('bottleneck'), onTo('summary'));
    if (silent) return story(s('noNews'), s('noFigures'));
    if (!centre.known || !ring.known) return startStory(lesson);
    // The clusters obey one after the other, and those intermediate states would flash by.
    const told = busy ? story(s('working'), s(WATCH[step])) : LIVE_STEPS[step](lesson);
    return {
        ...told,
        ...(refusal && { detail: [s('refused', refusal)] }),
        offersRepair: told.next?.action !== 'repair' && ![centre, ring].every(isWhole),
        offersChange: step === 'address' && told.next?.action === 'enter',
    };
}
