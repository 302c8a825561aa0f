/** Divides the test files into suites, by what each file starts. `vitest.config.ts` makes projects of them. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { matchesGlob, posix, resolve } from 'node:path'

export type Suite = 'unit' | 'cluster' | 'processes' | 'simulation' | 'integration' | 'nightly'

const ROOT = resolve(import.meta.dirname, '../..')

/** The files of `nightly`, each with the other files that belong to it. `.ci/run` runs one if any of these has changed. */
const NIGHTLY_TESTS: Record<string, string[]> = {
  'test/faults/leader-moves.long.test.ts': [
    'src/broker/{forwarding,handlers/produce}/**',
    'test/faults/scenarios/leader-moves.ts',
  ],
  'test/integration/capture/upgrade.nightly.test.ts': ['test/integration/capture/upgrade.ts'],
  'test/integration/connectors/cdc-mysql.test.ts': [
    'src/services/connect/connectors/cdc/**',
    'test/integration/connectors/{captured-extremes,cdc-kills,cdc-mysql-*}.ts',
  ],
  'test/integration/connectors/upgrade.nightly.test.ts': ['test/integration/connectors/upgrade.ts'],
  'test/integration/docker/drop-in.test.ts': ['Dockerfile', '{docker,test/integration/docker/compose}/**'],
  'test/integration/iceberg/spark.nightly.test.ts': [
    'test/integration/iceberg/spark.ts',
    'test/interop/scenarios/iceberg.ts',
  ],
  'test/integration/platforms.test.ts': ['.ci/platforms', 'test/interop/support/platforms/**'],
  'test/year/year.long.test.ts': ['test/year/**'],
}

/** These run in two suites: in `integration` with the last release, and in `nightly` with the earlier ones (`releases.ts`). */
const UPGRADE_TESTS = ['test/integration/restore.test.ts', 'test/integration/streams-upgrade.test.ts']

/** The first match decides. The imports of the remaining files put them into `unit` or `cluster`. */
const PATTERNS: [Suite, string][] = [
  // The only brokers of `npm test`.
  ['unit', 'test/{smoke,simulation/seeds}.test.ts'],
  // These only compute. CI runs them at a low priority beside the others, so they must not depend on real time or on `dist`.
  ['simulation', 'test/{broker,client,coordination,simulation}/**/*.long.test.ts'],
  // These searches of random or all histories would be a quarter of `npm test`.
  ['simulation', 'test/broker/quorum/{leader-lost,quorum-chaos,raft-quorum-faults}.test.ts'],
  [
    'simulation',
    'test/coordination/{raft/simulation,*/random-histories,groups/consumer/random-members}.test.ts',
  ],
  ['simulation', 'test/storage/{checksums/indexes,recovery/recovery-point,scrub/flipped-bytes}.test.ts'],
  ['simulation', 'test/{simulation/crash-points/crash-points,streams/scan-caches}.test.ts'],
  ['integration', 'test/{integration/**/*,**/*.long}.test.ts'],
  ['processes', '{test,examples}/**/*.process.test.ts'],
  ['processes', 'test/{cluster,docs,faults}/**/*.test.ts'],
]

/** A file that imports one of these can start a broker, in its own process or in another. */
const BROKER_MODULES = [
  'src/broker/node/node.ts',
  'sluice/testing',
  'test/cluster/support/broker-process.ts',
  'test/support/sluice.ts',
]
const STATIC_IMPORT = /^(?:import|export) (?!type )(?:[^'=;()]*? from )?'([^']+)'/gm
const DYNAMIC_IMPORT = /\bimport\('([^']+\.ts)'\)/g

const importsByFile = new Map<string, string[]>()

function importsOf(file: string): string[] {
  if (!importsByFile.has(file)) {
    const path = resolve(ROOT, file)
    const text =
      /^(src|test|examples)\/.*\.[jt]s$/.test(file) && existsSync(path) ? readFileSync(path, 'utf8') : ''
    // The CLI imports each command on first use, so the dynamic imports of the source say nothing about a test.
    const dynamic = file.startsWith('src/') ? [] : text.matchAll(DYNAMIC_IMPORT)
    const imports = [...text.matchAll(STATIC_IMPORT), ...dynamic].map(([, specifier]) =>
      specifier.startsWith('.') ? posix.join(posix.dirname(file), specifier) : specifier,
    )
    importsByFile.set(file, imports)
  }
  return importsByFile.get(file)
}

function importsBroker(file: string): boolean {
  const reached = new Set([file])
  for (const importer of reached) {
    if (BROKER_MODULES.includes(importer)) return true
    for (const imported of importsOf(importer)) reached.add(imported)
  }
  return false
}

/** `file` is relative to the checkout. */
export function suiteOf(file: string): Suite {
  if (file in NIGHTLY_TESTS) return 'nightly'
  const [suite] = PATTERNS.find(([, pattern]) => matchesGlob(file, pattern)) ?? []
  return suite ?? (importsBroker(file) ? 'cluster' : 'unit')
}

export function filesBySuite(): Partial<Record<Suite, string[]>> {
  const files = globSync('{test,examples}/**/*.test.ts', { cwd: ROOT, exclude: ['**/node_modules'] })
  const suites = Object.groupBy(files, suiteOf)
  return { ...suites, nightly: [...suites.nightly, ...UPGRADE_TESTS] }
}

/** The files of `nightly` to which one of the `changed` files belongs. */
export function nightlyTestsOf(changed: string[]): string[] {
  return [...Object.keys(NIGHTLY_TESTS), ...UPGRADE_TESTS].filter((test) => {
    const patterns = [test, ...(NIGHTLY_TESTS[test] ?? [])]
    return changed.some((file) => patterns.some((pattern) => matchesGlob(file, pattern)))
  })
}
