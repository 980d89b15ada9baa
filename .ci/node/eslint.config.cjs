// Lints the scripts of run.html, and those of tests.
const js = require('@eslint/js');
const globals = require('globals');

module.exports = [
  js.configs.recommended,
  { rules: { eqeqeq: 'error', 'prefer-const': 'error', 'no-eval': 'error' } },
  {
    files: ['**/web/*.js'],
    languageOptions: { sourceType: 'script' },
    rules: {
      // The scripts share one scope; tsc finds undefined names.
      'no-undef': 'off',
      'no-restricted-properties': [
        'error',
        ...['innerHTML', 'outerHTML', 'insertAdjacentHTML'].map(property => ({ property, message: 'Text must stay text; use html().' })),
      ],
    },
  },
  { files: ['**/*.{cjs,mjs}'], languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
