/* global document$ */
// Wide examples and tables scroll, so the keyboard must reach them. The theme wraps the tables before it calls this subscriber.
document$.subscribe(() => {
    for (const box of document.querySelectorAll('pre > code, .md-typeset__scrollwrap, .md-search__scrollwrap')) box.tabIndex = 0;
});
