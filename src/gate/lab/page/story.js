// What the lesson says, as a function of its step and of the two clusters. A story is [what happened, why or what to try, the
// button's label, the button's action, its arguments…]. beside.js has the actions.
import { GROWTH } from './growth.js';
import { COUNT_S, total } from './price.js';
import { listOf, say } from './words.js';

export const STEPS = ['host', 'link', 'price', 'growth'];

const onTo = (step) => [say('next', say(step)), 'enter', step];
const repair = () => [say('repair'), 'repair'];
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

function hostStory({ centre, ring }) {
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
    return [say('allOn'), say('askHost'), ...offHub];
}

// The lesson cuts both clusters alike. A partition from the command line or from the view inside affects only one.
function cutStory({ centre, ring }) {
    if (!centre.cut || !ring.cut || centre.off().length || ring.off().length) return outcome(ring.cut ? ring : centre, say('someCut'), 'repairFirst', repair());
    return centre.settled() && ring.settled() ? [say('isCut'), say('halves'), ...onTo('price')] : [say('isCut'), say('watch')];
}

function priceStory({ centre, ring, count, busy }) {
    if (!busy && !(centre.whole() && ring.whole())) return [say('notWhole'), say('repairFirst'), ...repair()];
    if (count?.progress !== 1) return [say('counting', COUNT_S), say('whatIsControl')];
    const more = Math.round(100 * (total(count.ring) / total(count.centre) - 1));
    return [...(more > 0 ? [say('costsMore', more), say('whyMore')] : [say('costsNoMore'), say('disturbed')]), ...onTo('growth')];
}

export function storyOf(lesson) {
    const { step, centre, ring } = lesson;
    if (step === 'growth') return [say('grows', GROWTH.nodes[0], GROWTH.nodes.at(-1)), say('bottleneck'), say('next', say('conclusion')), 'conclude'];
    if (!centre.founded) return startStory(lesson.trouble);
    if (step === 'price') return priceStory(lesson);
    if (centre.cut || ring.cut) return cutStory(lesson);
    return step === 'link' ? [say('linksWork'), say('askLink'), say('cut'), 'cut'] : hostStory(lesson);
}
