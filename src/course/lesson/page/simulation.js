// The lesson's second source of data: two clusters in lesson.wasm (course/lesson/cluster.h), which answer as the gateway does.
import { instantiate } from './simulator.js';

const NODES = [1, 2, 3, 4, 5];
const KEPT_S = 60;
const WARM_UP_MS = 3000; // The first picture already has figures.
const CATCH_UP_MAX_MS = 6000; // A device that has slept continues where it was.
const WAYS_MAX = 32;

// The columns of a second (gate/lab/load.h) in which each outcome counts.
const COLUMNS = { ok: [1], failed: [2], missed: [4], old: [1, 5] };

const byName = (valueOf) => Object.fromEntries(NODES.map((node) => [`n${node}`, valueOf(node)]));

async function startCluster(module, centralised) {
    const { exports, output } = await instantiate(module);
    const lab = { founded: true, cut: '', is: byName(() => 'runs') };
    let seconds = [];
    let nodes = {};
    exports.lesson_start(NODES.length, centralised);

    function switchNodes(numbers, on) {
        for (const node of numbers.split(',')) {
            exports.lesson_switch(node, on);
            lab.is = { ...lab.is, [`n${node}`]: on ? 'runs' : 'off' };
        }
    }

    function partition(groups) {
        const sideOf = (node) => groups.split('/').findIndex((group) => group.split(',').includes(`${node}`));
        for (const from of NODES) {
            for (const to of NODES) exports.lesson_cut(from, to, sideOf(from) !== sideOf(to));
        }
        lab.cut = groups;
    }

    function printedBy(call, operand) {
        call(operand);
        const lines = output.stdout.split('\n').slice(0, -1);
        output.stdout = '';
        return lines.map((line) => JSON.parse(line));
    }

    // `now` is the simulated second in which the run ends.
    function run(ms, now, octet) {
        if (octet) exports.lesson_change_address(octet);
        const results = printedBy(exports.lesson_run, ms);
        for (const { second, end } of results) {
            if (seconds.at(-1)?.[0] !== second) seconds.push([second, 0, 0, 0, 0, 0]);
            for (const column of COLUMNS[end]) seconds.at(-1)[column]++;
        }
        seconds = seconds.filter(([at]) => at >= now - KEPT_S);
        nodes = byName((node) => (lab.is[`n${node}`] === 'runs' ? printedBy(exports.lesson_describe, node)[0] : { home: nodes[`n${node}`]?.home }));
        return {
            now,
            seconds: seconds.filter(([at]) => at < now),
            ways: results.filter(({ trace }) => trace.length).slice(-WAYS_MAX),
            nodes,
            lab: { ...lab },
        };
    }

    return { run, kill: (numbers) => switchNodes(numbers, false), start: (numbers) => switchNodes(numbers, true), partition, 'heal-all': () => partition('') };
}

// `compile` provides the module. Simulated time follows the clock `nowMs`.
export function simulatedClusters(compile, nowMs) {
    let starting = null;

    async function startBoth() {
        const module = await compile();
        return { centre: await startCluster(module, true), ring: await startCluster(module, false), simulatedMs: 0, seenMs: Math.floor(nowMs()) - WARM_UP_MS };
    }

    // After a failed download or a failed assertion, the next call starts new clusters.
    async function withClusters(action) {
        try {
            starting ??= startBoth();
            return action(await starting);
        } catch (error) {
            starting = null;
            throw error;
        }
    }

    return {
        look: (after, octet) => withClusters((world) => {
            const elapsedMs = Math.floor(nowMs()) - world.seenMs;
            const ms = Math.min(elapsedMs, CATCH_UP_MAX_MS);
            world.seenMs += elapsedMs;
            world.simulatedMs += ms;
            const now = Math.floor(world.simulatedMs / 1000);
            return { clock: world.simulatedMs * 1000, centre: world.centre.run(ms, now, octet), ring: world.ring.run(ms, now, octet) };
        }),
        order: (cluster, order, nodes) => withClusters((world) => {
            world[cluster][order](nodes);
            return { exit: 0 };
        }),
    };
}
