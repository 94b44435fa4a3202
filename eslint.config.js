import tseslint from 'typescript-eslint';

/** Files that must stay pure: same input, same output, no clock, no files, no environment. */
const pureCore = [
  'config/**/*.ts',
  'cgroup/**/*.ts',
  'agent/model/**/*.ts',
  'agent/text/**/*.ts',
  'agent/decide/**/*.ts',
  'agent/tools/**/rules/**/*.ts',
  'agent/**/*.rules.ts',
];
/** The adapters inside those folders: the only files there that may touch the machine. */
const adapters = ['config/watch.ts', 'cgroup/disk/**/*.ts'];

/** Type information takes most of the linter's time, and tests are most of the code, so they get it only with NODEQOS_FULL=1. */
const testsWithoutTypes = {
  ...tseslint.configs.disableTypeChecked,
  files: ['test/**/*.ts'],
  linterOptions: { reportUnusedDisableDirectives: 'off' },
};

export default tseslint.config(
  {
    ignores: ['dist', 'reports', 'node_modules', 'test/fixtures', 'test/golden', '.stryker-tmp', '**/*.cjs'],
  },
  ...tseslint.configs.strictTypeChecked,
  {
    languageOptions: {
      parserOptions: {
        projectService: {
          allowDefaultProject: [
            '*.js',
            'vitest*.config.ts',
            'systemd/install*.js',
            'test/bench/run.js',
            'test/tools/count-tests.js',
          ],
        },
      },
    },
    linterOptions: { reportUnusedDisableDirectives: 'error' },
    rules: {
      // CONTRIBUTING.md states these four limits. The modified complexity counts a whole switch as one branch.
      complexity: ['error', { max: 18, variant: 'modified' }],
      'max-lines': ['error', 500],
      'max-lines-per-function': ['error', { max: 70, skipBlankLines: true, skipComments: true }],
      'max-params': ['error', 5],
      'no-console': 'error',
      'no-param-reassign': 'error',
      'prefer-const': 'error',
      eqeqeq: 'error',
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/explicit-module-boundary-types': 'error',
      '@typescript-eslint/no-explicit-any': 'error',
      '@typescript-eslint/no-unused-vars': ['error', { ignoreRestSiblings: true }],
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-non-null-assertion': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: false, allow: [{ from: 'lib', name: 'BigInt' }] },
      ],
      '@typescript-eslint/consistent-type-definitions': 'off',
      '@typescript-eslint/no-unnecessary-type-parameters': 'off',
      // It is slow, and `erasableSyntaxOnly` forbids enums.
      '@typescript-eslint/no-unsafe-enum-assignment': 'off',
    },
  },
  {
    files: pureCore,
    ignores: adapters,
    rules: {
      'no-restricted-globals': ['error', 'process', 'setTimeout', 'setInterval', 'setImmediate', 'fetch'],
      'no-restricted-properties': [
        'error',
        { object: 'Date', property: 'now', message: 'Time is part of the observation.' },
        { object: 'Math', property: 'random', message: 'Same input, same output.' },
      ],
      'no-restricted-imports': [
        'error',
        { patterns: ['node:*', 'winston', 'chokidar', 'systeminformation'] },
      ],
    },
  },
  {
    files: ['test/**/*.ts', '**/*.js', '*.ts'],
    rules: {
      // A table of cases passes each column as a parameter.
      'max-params': ['error', 6],
      'max-lines-per-function': 'off',
      'no-console': 'off',
      '@typescript-eslint/explicit-module-boundary-types': 'off',
      // Tests need no type annotations, and a parameter without one is `any`.
      '@typescript-eslint/no-unsafe-argument': 'off',
      '@typescript-eslint/no-unsafe-assignment': 'off',
      '@typescript-eslint/no-unsafe-call': 'off',
      '@typescript-eslint/no-unsafe-member-access': 'off',
      '@typescript-eslint/no-unsafe-return': 'off',
      // The two slowest rules. They refine the type checker, which covers the source alone.
      '@typescript-eslint/no-generated-empty-object-type': 'off',
      '@typescript-eslint/no-unsafe-class-instance-assignment': 'off',
    },
  },
  {
    // This fake plays a whole node in one loop.
    files: ['test/fakes/eviction/growing-pods.ts'],
    rules: { complexity: ['error', 36] },
  },
  { files: ['**/*.js'], ...tseslint.configs.disableTypeChecked },
  ...(process.env.NODEQOS_FULL === '1' ? [] : [testsWithoutTypes]),
);
