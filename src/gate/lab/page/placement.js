// Where keys are placed: the ring's virtual nodes, and the clockwise walk from a key's partition to its replicas.
import { byId, get, html, setText } from './api.js';

const REFETCH_MS = 2000; // The gateway can know another ring than the nodes do, for as long as a network partition lasts.
const FALLBACKS_SHOWN = 2;
const STOPS_MAX = 10; // A longer walk is abbreviated.

// The answer of GET /vnodes, or null before the first answer.
let ring = null;
let fetchedAt = 0;
let fetchedFor = '';

export const currentRing = () => (ring?.vnodes ? ring : null);

// Fetches the virtual nodes if the ring has changed.
export async function refresh(hash) {
    const known = ring && (ring.ring_hash === hash || (ring.status === 'too_large' && fetchedFor === hash));
    if (known || (fetchedFor === hash && Date.now() < fetchedAt + REFETCH_MS)) return;
    [fetchedAt, fetchedFor] = [Date.now(), hash];
    ring = await get('vnodes');
}

// A token's position on the ring, from 0 to 1.
export const positionOf = (token) => parseInt(token.slice(0, 12), 16) / 2 ** 48;

// Each node keeps its colour while the page is open. Steps of the golden angle keep successive hues far apart.
const colours = new Map();
export function colourOf(name) {
    const count = colours.size;
    if (!colours.has(name)) colours.set(name, `oklch(${count % 2 ? 74 : 60}% 0.15 ${(250 + count * 137.5) % 360})`);
    return colours.get(name);
}

// The virtual nodes describe the ring after a change, so the walk must lead to the replicas after the change.
function replicasOf(place) {
    const moves = place.moving ?? [];
    const staying = place.homes.filter((name) => !moves.some((move) => move.from === name));
    return [...new Set([...staying, ...moves.map((move) => move.to).filter(Boolean)])];
}

// The zone rule explains a skipped node only if no later replica repeats a zone. Otherwise the node's share was full.
function reasonToSkip(stop, stops, zoneOf) {
    const replicas = stops.filter((it) => it.role === 'replica');
    const zones = replicas.map((it) => zoneOf(it.name));
    const earlier = replicas.filter((it) => stops.indexOf(it) < stops.indexOf(stop)).length;
    const laterZonesAreNew = zones.every((zone, i) => i < earlier || zones.indexOf(zone) === i);
    return laterZonesAreNew && zones.slice(0, earlier).includes(zoneOf(stop.name)) ? 'zone' : 'load';
}

// The virtual nodes that the walk passes, as {name, token, role}. `place` is an answer of GET /where, and it alone decides
// which nodes are replicas. The roles are replica, again (a node that the walk has met), zone and load (skipped), and fallback.
export function walkOf({ vnodes, members, partitions }, place) {
    const replicas = replicasOf(place);
    const owners = new Set(vnodes.map(([, member]) => members[member].name));
    if (!replicas.every((name) => owners.has(name))) return [];
    const first = Math.max(0, vnodes.findIndex(([token]) => positionOf(token) >= place.partition / partitions));
    const wanted = Math.min(owners.size, replicas.length + (place.moving?.length ? 0 : FALLBACKS_SHOWN));
    const met = new Set();
    const stops = [];
    for (let missing = replicas.length; missing || met.size < wanted;) {
        const [token, member] = vnodes[(first + stops.length) % vnodes.length];
        const { name } = members[member];
        const role = met.has(name) ? 'again' : replicas.includes(name) ? 'replica' : missing ? 'skipped' : 'fallback';
        if (role === 'replica') missing--;
        met.add(name);
        stops.push({ name, token, role });
    }
    const zoneOf = (name) => members.find((member) => member.name === name).zone || `node ${name}`;
    return stops.map((stop) => (stop.role === 'skipped' ? { ...stop, role: reasonToSkip(stop, stops, zoneOf) } : stop));
}

const CAPTIONS = { again: 'repeat', zone: 'same zone', load: 'full', fallback: 'fallback' };
const REASONS = {
    zone: 'Same zone: the walk skips a node whose zone already has a replica.',
    load: 'Full: the walk skips a node to keep the shares of all nodes even (bounded loads).',
};

// In a long walk, each run of stops with the same role becomes one entry, and repeated nodes are only counted.
function abbreviate(stops) {
    const entries = [];
    for (const stop of stops) {
        const last = entries.at(-1);
        const merges = stops.length > STOPS_MAX && last && !['replica', 'fallback', 'site'].includes(last.role);
        if (merges && (stop.role === 'again' || stop.role === last.role)) last.more++;
        else entries.push({ ...stop, more: 0 });
    }
    return entries;
}

let drawn = '';

// Each data centre is placed on its own, so its walk meets only its own virtual nodes.
function walksBySite(place, nodes) {
    const siteOf = (name) => nodes.find((node) => node.name === name)?.datacenter;
    return [...new Set(nodes.map((node) => node.datacenter))].flatMap((site) => {
        const vnodes = ring.vnodes.filter(([, member]) => siteOf(ring.members[member].name) === site);
        const homes = place.homes.filter((name) => siteOf(name) === site);
        const moving = place.moving?.filter((move) => siteOf(move.to || move.from) === site);
        if (!vnodes.length || !(homes.length || moving?.length)) return [];
        return [{ site, role: 'site' }, ...walkOf({ ...ring, vnodes }, { ...place, homes, moving })];
    });
}

// Draws the magnified part of the ring. `place` is null while there is no key. `nodes` is given if there are data centres.
export function drawWalk(place, nodes) {
    const stops = !place || !currentRing() ? [] : nodes ? walksBySite(place, nodes) : walkOf(ring, place);
    const next = JSON.stringify([stops, place?.token, place?.moving, ring?.message]);
    if (next === drawn) return;
    drawn = next;
    byId('walk').hidden = !place;
    if (!stops.length) {
        setText(byId('walk-text'), ring?.message ?? '');
        setText(byId('walk-note'), '');
        byId('walk-stops').replaceChildren();
        return;
    }
    const entries = abbreviate(stops);
    let rank = 0;
    setText(byId('walk-text'), `The key’s hash ${place.token} lies in partition ${place.partition} of ${ring.partitions}. From the start of that partition, a clockwise walk meets these virtual nodes:`);
    byId('walk-stops').replaceChildren(...entries.map(({ name, token, role, more, site }) => {
        if (site) return html('li', { class: 'walk-site' }, `in ${site}`);
        const disc = html('b', {}, more ? `${name} +${more}` : name);
        disc.style.setProperty('--node', colourOf(name));
        const caption = role === 'replica' ? `replica ${++rank}` : CAPTIONS[role];
        return html('li', { 'data-role': role, title: `token ${token}` }, disc, html('span', {}, caption));
    }));
    const notes = Object.keys(REASONS).filter((role) => stops.some((stop) => stop.role === role)).map((role) => REASONS[role]);
    if (stops.length > entries.length) notes.push('A number after + counts further virtual nodes that the walk passes.');
    if (place.moving?.length) notes.push('The key is moving. The walk shows its replicas after the ring change.');
    setText(byId('walk-note'), notes.join(' '));
}
