import regexp from 'eslint-plugin-regexp';
import tseslint from 'typescript-eslint';

/** Folders whose code must be a pure function of its inputs: no I/O, no clock, no randomness of its own. */
const pure = ['s3db/raft/**/*.ts'];

const levelPackages = ['level', 'classic-level', 'abstract-level'].map((name) => ({
  name,
  message: 'Use LevelStore (base/level/level_store.ts): other readers make LevelDB lose rows.',
}));
/** `level` is for LevelStore, and for its tests and its bench. Snapshots that others take make LevelDB lose rows. */
const usersOfLevel = [
  'base/level/level_store.ts',
  'base/level/level_store.integration.test.ts',
  'base/level/level_memory.integration.test.ts',
  'base/level/testing/level_power_loss.ts',
  'base/level/testing/plain_level.ts',
  'tests/bench/micro/level.ts',
];

export default tseslint.config(
  {
    ignores: [
      'node_modules/**',
      '**/dist/**',
      'data/**',
      'artifacts/**',
      '**/assembly/**',
      '*.config.js',
      '.dependency-cruiser.cjs',
    ],
  },
  ...tseslint.configs.strictTypeChecked,
  {
    languageOptions: { parserOptions: { projectService: true, tsconfigRootDir: import.meta.dirname } },
    plugins: { regexp },
    rules: {
      // Input of strangers passes these expressions, so their time must grow linearly with its length.
      'regexp/no-super-linear-backtracking': ['error', { report: 'potential' }],
      'regexp/no-super-linear-move': ['error', { report: 'potential' }],
      eqeqeq: 'error',
      'no-console': 'error',
      'no-restricted-syntax': [
        'error',
        { selector: 'TSEnumDeclaration', message: 'Use a union of literals.' },
      ],
      // There are no enums, and this rule takes a tenth of the time.
      '@typescript-eslint/no-unsafe-enum-assignment': 'off',
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/restrict-template-expressions': [
        'error',
        { allowNumber: true, allowBoolean: true },
      ],
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      '@typescript-eslint/require-await': 'off',
      '@typescript-eslint/no-confusing-void-expression': ['error', { ignoreArrowShorthand: true }],
      '@typescript-eslint/no-unnecessary-condition': [
        'error',
        { allowConstantLoopConditions: 'only-allowed-literals' },
      ],
      '@typescript-eslint/switch-exhaustiveness-check': [
        'error',
        { considerDefaultExhaustiveForUnions: true },
      ],
    },
  },
  {
    files: ['**/*.ts'],
    ignores: usersOfLevel,
    rules: {
      'no-restricted-imports': [
        'error',
        {
          paths: levelPackages,
        },
      ],
    },
  },
  {
    files: pure,
    ignores: ['**/*.test.ts'],
    rules: {
      'no-restricted-imports': [
        'error',
        { paths: levelPackages, patterns: [{ group: ['node:*'], message: 'The Raft core does no I/O.' }] },
      ],
      'no-restricted-globals': [
        'error',
        'Date',
        'performance',
        'setTimeout',
        'setInterval',
        'setImmediate',
        'process',
        'crypto',
      ],
      'no-restricted-properties': ['error', { object: 'Math', property: 'random' }],
    },
  },
  {
    files: ['**/*.test.ts', 'tests/**/*.ts'],
    rules: {
      // Tests see no input of strangers.
      'regexp/no-super-linear-backtracking': 'off',
      'regexp/no-super-linear-move': 'off',
      '@typescript-eslint/no-non-null-assertion': 'off',
    },
  },
);
