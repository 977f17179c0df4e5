// The rules for JavaScript. tools/install eslint copies this folder to build/eslint, and installs its packages there.
import js from '@eslint/js';
import globals from 'globals';

export default [
  { ignores: ['tools/console/page/uplot.js', '**/node_modules'] },
  js.configs.recommended,
  {
    rules: {
      eqeqeq: ['error', 'smart'],
      'no-unused-vars': ['error', { ignoreRestSiblings: true }],
      'no-var': 'error',
      'prefer-const': 'error',
    },
  },
  { files: ['tools/console/page/*.js'], languageOptions: { globals: globals.browser } },
  { ignores: ['tools/console/page/*.js'], languageOptions: { globals: globals.node } },
];
