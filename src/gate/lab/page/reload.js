// A browser never asks again for a module that failed to load, so the page reloads. This script depends on no other file.
document.addEventListener('error', ({ target }) => {
    if (!target.matches('script, link')) return;
    setTimeout(() => location.reload(), 3000);
    const show = () => Object.assign(document.getElementById('notice'), {
        hidden: false,
        textContent: navigator.language.startsWith('ko') ? '페이지를 다 불러오지 못했습니다. 다시 시도하는 중…' : 'A part of this page did not load. Trying again …',
    });
    if (document.readyState === 'loading') document.addEventListener('DOMContentLoaded', show);
    else show();
}, true);
