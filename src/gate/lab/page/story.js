// What the lesson says, as a function of its step and of the two clusters. A story is [what happened, why or what to try, the
// button's label, the button's action, its arguments…]. beside.js has the actions.
import { GROWTH } from './growth.js';
import { victimOf } from './network.js';
import { WATCHED_NAME } from './panel.js';
import { COUNT_S, isComplete, total } from './price.js';
import { differentLists } from './tables.js';
import { listOf, say } from './words.js';

export const STEPS = ['computer', 'link', 'address', 'management', 'price', 'growth', 'summary'];

const onTo = (step) => [say('next', say(step)), 'enter', step];
const repair = () => [say('repair'), 'repair'];
const notWhole = () => [say('notWhole'), say('repairFirst'), ...repair()];
const areOff = (names) => say(names.length > 1 ? 'severalOff' : 'oneOff', listOf(names));

// The story names an effect only after the figures have shown it, and the button waits for as long.
function outcome(network, cause, explanation, button) {
    if (network.answered === null || !network.settled()) return [cause, say('watch')];
    const effect = { 0: 'answersNone', 1: 'answersAll' }[network.answered] ?? 'answersSome';
    return [`${cause} ${say(effect, say(network.id).toLowerCase())}`, say(explanation), ...button];
}

function startStory(trouble) {
    if (trouble.includes('little memory')) return [say('littleMemory'), say('needsMemory'), say('startIt'), 'startCentre', 'centre-anyway'];
    if (trouble) return [say('notStarted'), trouble, say('tryAgain'), 'startCentre', 'centre'];
    return [say('starting'), say('takesSeconds')];
}

function computerStory({ centre, ring }) {
    const [left, right] = [centre.off(), ring.off()];
    const offHub = [say('switchOffHub'), 'flip', centre, centre.hub];
    if (right.length > 2) return outcome(ring, areOff(right), 'tooMany', repair());
    if (left.includes(centre.hub)) {
        if (right.length) return outcome(ring, areOff(right), 'takeOver', onTo('link'));
        const names = Object.keys(ring.is);
        const victim = names[1] ?? names[0];
        return outcome(centre, say('hubOff'), 'singlePoint', [say('switchOff', victim), 'flip', ring, victim]);
    }
    if (right.length) return outcome(ring, areOff(right), 'tryHub', offHub);
    if (left.length) return outcome(centre, areOff(left), 'tryHub', offHub);
    return [say('allOn'), say('askComputer'), ...offHub];
}

// The lesson cuts both clusters alike. A partition from the command line or from the view inside affects only one.
function cutStory({ centre, ring }) {
    if (!centre.cut || !ring.cut || centre.off().length || ring.off().length) return outcome(ring.cut ? ring : centre, say('someCut'), 'repairFirst', repair());
    return centre.settled() && ring.settled() ? [say('isCut'), say('halves'), ...onTo('address')] : [say('isCut'), say('watch')];
}

function addressStory({ centre, ring }) {
    const both = [centre, ring];
    if (!ring.change) return [say('moves', WATCHED_NAME), say('askAddress'), say('changeAddress'), 'changeAddress'];
    if (!both.every((network) => network.hasSpread())) return [say('spreading'), say('watchAddress')];
    const failed = both.find(({ change }) => change.request.end === 'failed');
    if (failed) return [say('notSpread', say(failed.id).toLowerCase()), say('repairFirst'), ...onTo('management')];
    const tookMs = Math.ceil(Math.max(...both.map(({ change }) => change.request.us)) / 1000);
    const texts = both.every(({ change }) => change.whole) ? [say('spread', tookMs), say('howSpread')] : [say('spreadPartly'), say('catchesUp')];
    return [...texts, ...onTo('management')];
}

// Whether the isolated computer and the others have both noticed the failure.
function haveNoticed({ centre, ring }) {
    const victim = victimOf(ring);
    const blames = (owner, member) => ring.views[owner]?.[member] === 'dead';
    const others = Object.keys(ring.is).filter((name) => name !== victim);
    return centre.views[centre.hub]?.[victimOf(centre)] === 'dead' && others.every((name) => blames(name, victim) && blames(victim, name));
}

function managementStory(lesson) {
    const { centre, ring, busy, lastAction } = lesson;
    const victim = victimOf(ring);
    if (lastAction === 'isolate' && !centre.off().length && !ring.off().length && (busy || (centre.cut && ring.cut))) {
        return haveNoticed(lesson) ? [say('listsDiffer', victim), say('whomToBelieve', victim), say('mend'), 'mend'] : [say('isolated', victim), say('watchLists')];
    }
    if (!busy && !(centre.whole() && ring.whole())) return notWhole();
    if (lastAction !== 'mend') return [say('oneOrMany'), say('askLists'), say('isolate', victim), 'isolate'];
    const agree = differentLists(ring.views) === 1 && Object.values(centre.views[centre.hub] ?? {}).every((state) => state === 'alive');
    return agree ? [say('listsAgree'), say('whyEasier'), ...onTo('price')] : [say('mended'), say('watchLists')];
}

function priceStory({ centre, ring, busy, lastAction }) {
    const have = (phase) => isComplete(centre.price[phase]) && isComplete(ring.price[phase]);
    const ratio = (phase) => total(ring.price[phase]) / total(centre.price[phase]);
    const noMore = [say('costsNoMore'), say('disturbed')];
    if (!have('quiet')) {
        if (!busy && !(centre.whole() && ring.whole())) return notWhole();
        return [ring.price.quiet ? say('counting', COUNT_S) : say('settling'), say('watchRates')];
    }
    if (have('failure')) return [...(ratio('failure') > 1.05 ? [say('costsMoreAfter', ratio('failure').toFixed(1)), say('whyMoreAfter')] : noMore), ...onTo('growth')];
    if (lastAction === 'failBoth' && (busy || (centre.off().length && ring.off().length))) return [`${areOff([victimOf(ring)])} ${say('counting', COUNT_S)}`, say('watchRates')];
    const more = Math.round(100 * (ratio('quiet') - 1));
    return [...(more > 0 ? [say('costsMore', more), say('whyMore')] : noMore), say('switchOffBoth', victimOf(ring)), 'failBoth'];
}

export function storyOf(lesson) {
    const { step, centre, ring, onward } = lesson;
    if (step === 'summary') return [say('sameChoice'), say('dns'), say('next', say(onward)), 'leave'];
    if (step === 'growth') return [say('grows', GROWTH.nodes[0], GROWTH.nodes.at(-1)), say('bottleneck'), ...onTo('summary')];
    if (!centre.founded) return startStory(lesson.trouble);
    if (step === 'price') return priceStory(lesson);
    if (step === 'management') return managementStory(lesson);
    if (step === 'address') return addressStory(lesson);
    if (centre.cut || ring.cut) return cutStory(lesson);
    return step === 'link' ? [say('linksWork'), say('askLink'), say('cut'), 'cut'] : computerStory(lesson);
}
