// For the gate's page, and for its tests.
const browser = ['AbortController', 'AbortSignal', 'DOMPoint', 'EventSource', 'Image', 'ResizeObserver', 'URLSearchParams', 'WebSocket', 'clearTimeout', 'confirm', 'document', 'fetch', 'history', 'innerWidth', 'localStorage', 'location', 'matchMedia', 'navigator', 'scrollTo', 'scrollY', 'setTimeout'];
const node = ['URL', 'console', 'process'];

export default [{
    files: ['**/*.js', '**/*.mjs'],
    languageOptions: { ecmaVersion: 2024, sourceType: 'module', globals: Object.fromEntries([...browser, ...node].map((name) => [name, 'readonly'])) },
    rules: {
        'array-callback-return': 'error',
        'eqeqeq': 'error',
        'no-const-assign': 'error',
        'no-dupe-keys': 'error',
        'no-eval': 'error',
        'no-implied-eval': 'error',
        'no-promise-executor-return': 'off',
        'no-shadow': 'error',
        'no-undef': 'error',
        'no-unreachable': 'error',
        'no-unused-vars': 'error',
        'no-use-before-define': ['error', { functions: false }],
        'no-var': 'error',
        'object-shorthand': 'error',
        'prefer-const': 'error',
        'prefer-template': 'error',
    },
}, {
    files: ['src/course/{playground,lesson}/page/*.js', 'tests/gate/{browser,playground,lesson,site}.mjs'],
    languageOptions: {
        globals: Object.fromEntries(['TextDecoder', 'TextEncoder', 'WebAssembly', 'cancelAnimationFrame', 'clearTimeout', 'performance',
            'requestAnimationFrame', 'window'].map((name) => [name, 'readonly'])),
    },
}, {
    files: ['src/course/editor/page/*.js', 'tests/gate/editor.mjs', 'scripts/manual/*.js'],
    languageOptions: {
        globals: Object.fromEntries(['Blob', 'DOMParser', 'TextDecoder', 'TextEncoder', 'WebAssembly', 'Worker', 'clearInterval', 'localStorage',
            'performance', 'self', 'setInterval', 'window'].map((name) => [name, 'readonly'])),
    },
}];
