// The site's first page. lesson.mk puts the modules of the gateway's page beside this file.
import { start } from './beside.js';
import { ALL_PAGES, PATHS } from './navigation.js';
import { simulatedClusters } from './simulation.js';
import { load } from './simulator.js';
import { phrase } from './words.js';

start(simulatedClusters(() => load('lesson.wasm'), () => performance.now()), {
    source: 'simulated',
    pages: ALL_PAGES,
    leads: Object.fromEntries(ALL_PAGES.filter((page) => page !== 'lesson').map((page) => [page, phrase('a', page, { href: PATHS[page] })])),
});
