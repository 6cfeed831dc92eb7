// Lists first the pages whose title or file name has every word of the query, in the singular or the plural.
// publish.py puts this script at the head of the theme's search worker, which would prefer any section with a shorter heading.
// The theme's own means is a tag, but a tag also wins for a longer query that shares only one word with it.
{
    const [SETUP, QUERY, RESULT] = [0, 2, 3]; // the types of the worker's messages
    const wordsOf = (text) => (text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? []).map((word) => word.replace(/s$/, ''));
    const subjectOf = ({ title, location }) => wordsOf(`${title} ${location.replace(/.*\/|README|\.html$/g, '')}`);
    const post = self.postMessage.bind(self);
    let [pages, query] = [[], []];

    self.addEventListener('message', ({ data: { type, data } }) => {
        if (type === SETUP) pages = data.docs.filter((entry) => !entry.location.includes('#'));
        if (type === QUERY) query = wordsOf(data);
    });

    // An item has the hits of one page. The theme shows the entry of the page itself as the item's heading.
    function promote(items, { title, location }) {
        const hits = items.find((item) => item[0].location.split('#')[0] === location) ?? [];
        const heading = hits.some((hit) => hit.location === location) ? [] : [{ title, location, text: '', score: 0, terms: {} }];
        return [[...hits, ...heading], ...items.filter((item) => item !== hits)];
    }

    self.postMessage = (message) => {
        if (message.type === RESULT && query.length > 0) {
            message.data.items = pages.filter((page) => query.every((word) => subjectOf(page).includes(word)))
                .sort((a, b) => wordsOf(a.title).length - wordsOf(b.title).length).reduceRight(promote, message.data.items);
        }
        post(message);
    };
}
