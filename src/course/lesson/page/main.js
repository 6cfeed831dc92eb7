// The site's first page. lesson.mk puts the modules of the gateway's page beside this file.
import { start } from './beside.js';
import { simulatedClusters } from './simulation.js';
import { load } from './simulator.js';
import { phrase } from './words.js';

start(simulatedClusters(() => load('lesson.wasm'), () => performance.now()), {
    intro: 'introSimulated',
    shortcut: phrase('a', 'manual', { href: 'overview.html' }),
    links: { playground: 'playground/index.html', editor: 'editor/index.html', manual: 'overview.html' },
});
