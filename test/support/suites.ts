/** Divides the test files into suites, by what each file starts. `vitest.config.ts` makes projects of them. */
import { existsSync, globSync, readFileSync } from 'node:fs'
import { matchesGlob, posix, resolve } from 'node:path'

export type Suite = 'unit' | 'cluster' | 'processes' | 'simulation' | 'integration' | 'nightly'

const ROOT = resolve(import.meta.dirname, '../..')

/** The longest tests. They run each night and in each release. */
const NIGHTLY_TESTS = [
  'test/cluster/balancer.long.test.ts',
  'test/cluster/budgets/every-api.long.test.ts',
  'test/faults/chaos.long.test.ts',
  'test/faults/leader-moves.long.test.ts',
  'test/faults/sick-nodes.long.test.ts',
  'test/integration/capture/upgrade.nightly.test.ts',
  'test/integration/connectors/cdc-mysql.test.ts',
  'test/integration/connectors/upgrade.nightly.test.ts',
  'test/integration/console/connector-forms.nightly.test.ts',
  'test/integration/docker/compose-page.test.ts',
  'test/integration/docker/drop-in.test.ts',
  'test/integration/iceberg/spark.nightly.test.ts',
  'test/integration/platforms.test.ts',
  'test/year/year.long.test.ts',
]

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

/** Yields the file, and everything that it imports directly or not. */
export function* importClosure(file: string): Generator<string> {
  const reached = new Set([file])
  for (const importer of reached) {
    yield importer
    for (const imported of importsOf(importer)) reached.add(imported)
  }
}

function importsBroker(file: string): boolean {
  return importClosure(file).some((imported) => BROKER_MODULES.includes(imported))
}

/** `file` is relative to the checkout. */
export function suiteOf(file: string): Suite {
  if (NIGHTLY_TESTS.includes(file)) return 'nightly'
  const [suite] = PATTERNS.find(([, pattern]) => matchesGlob(file, pattern)) ?? []
  return suite ?? (importsBroker(file) ? 'cluster' : 'unit')
}

export function filesBySuite(): Partial<Record<Suite, string[]>> {
  const files = globSync('{test,examples}/**/*.test.ts', { cwd: ROOT, exclude: ['**/node_modules'] })
  const suites = Object.groupBy(files, suiteOf)
  return { ...suites, nightly: [...suites.nightly, ...UPGRADE_TESTS] }
}
