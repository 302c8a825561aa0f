/**
 * Selects the slow tests whose subject has changed. `.ci/run` runs the files and installs the servers that this prints.
 *
 *   node test/support/selection.ts files|servers
 */
import { matchesGlob, resolve } from 'node:path'
import { RUNS_ALL } from './counts.ts'
import { executeSync, tryExecuteSync } from './processes.ts'
import { LAST_RELEASE } from './releases.ts'
import { filesBySuite, importClosure } from './suites.ts'

/** An installer in `.ci`. */
type Server =
  | 'chromium'
  | 'connector-servers'
  | 'docker-engine'
  | 'haproxy'
  | 'helm'
  | 'iceberg-readers'
  | 'mariadb'
  | 'maven'
  | 'prometheus'

interface SlowTest {
  /** The files whose change runs the test, besides its own and its servers' installers. Without this, it always runs. */
  readonly subjects?: readonly string[]
  readonly servers?: readonly Server[]
}

const CONNECT = 'src/services/connect'
const CONSOLE = 'src/services/console/**'
const SQL = 'src/services/sql/**'
const BACKUP = [
  'src/{broker,storage}/{backup,bucket,object-store,tiering}/**',
  'src/{broker/node/offline,cli/backup,runtime/node/objects}/**',
]
const IMAGE = '{Dockerfile,.dockerignore,docker/**}'
const PACKAGE = '{package.json,package-lock.json,rolldown.config.js,tools/*.js}'

/** The files of `integration`, below `test` and without `.test.ts`. The first match decides. */
const SLOW_TESTS: Record<string, SlowTest> = {
  'faults/kill-loop.long': {},
  'integration/docker/majority-compose': { servers: ['docker-engine'] },

  'cluster/security/rolling-migration.long': { subjects: ['src/{security,broker/security}/**'] },
  'faults/flipped-bits.long': {
    subjects: ['src/{broker/repair,broker/scrub,storage/checksums,storage/scrub}/**'],
  },
  'faults/hostile.long': { subjects: ['src/broker/{network,quotas,requests}/**'] },
  'faults/job-queue.long': { subjects: ['src/{broker,client,coordination}/share/**'] },
  'faults/node-changes.long': { subjects: ['src/{broker/quorum,coordination/raft}/**'] },
  'faults/transfers.long': {
    subjects: ['src/{broker/coordinators/transactions,coordination/transactions,storage/producers}/**'],
  },
  'integration/{backup,restore}': { subjects: BACKUP, servers: ['connector-servers'] },
  'integration/balancer': { subjects: ['src/cli/deploy/balancer.ts'], servers: ['haproxy'] },
  'integration/capture/seeds': {
    subjects: [`${CONNECT}/connectors/cdc/**`],
    servers: ['connector-servers', 'iceberg-readers', 'mariadb', 'maven'],
  },
  'integration/client': { subjects: ['src/client/**'], servers: ['maven'] },
  'integration/client-docs': { subjects: ['src/client/*.ts', 'docs/build/{client.md,client/**}'] },
  'integration/connectors/connectors': {
    subjects: [`${CONNECT}/connectors/{cdc,common,elasticsearch,jdbc,s3}/**`, 'package-lock.json'],
    servers: ['connector-servers', 'mariadb'],
  },
  'integration/connectors/jdbc-seeds': {
    subjects: [`${CONNECT}/connectors/jdbc/{database,source}/**`],
    servers: ['connector-servers'],
  },
  'integration/connectors/http': { subjects: [`${CONNECT}/connectors/http/**`] },
  'integration/console/{backups,pipeline,verification}': {
    subjects: [CONSOLE, 'docs/start/pipeline-tutorial.md'],
    servers: ['chromium', 'connector-servers'],
  },
  'integration/console/connector-forms': { subjects: [CONSOLE], servers: ['chromium', 'connector-servers'] },
  'integration/console/kafka': { subjects: [CONSOLE], servers: ['chromium', 'maven'] },
  'integration/console/*': { subjects: [CONSOLE], servers: ['chromium'] },
  'integration/docker/compose-files': {
    subjects: ['**/*compose*.{yml,yaml}', 'src/cli/deploy/{compose-project,init}.ts'],
    servers: ['docker-engine'],
  },
  'integration/docker/secure-compose': {
    subjects: [IMAGE, 'deploy/compose/**', 'src/cli/security/**', 'docs/secure/{security,tls}.md'],
    servers: ['docker-engine'],
  },
  'integration/helm-{chart,scripts}': {
    subjects: ['deploy/helm/**', 'src/broker/config/**'],
    servers: ['helm'],
  },
  'integration/iceberg/iceberg': {
    subjects: [`${CONNECT}/connectors/iceberg/**`],
    servers: ['connector-servers', 'iceberg-readers'],
  },
  'integration/install': {
    subjects: [PACKAGE, 'bin/**', 'README.md', 'docs/start/install.md'],
    servers: ['chromium', 'mariadb'],
  },
  'integration/kafkajs/package': { subjects: [PACKAGE, 'src/kafkajs/**', 'tools/kafkajs-package/**'] },
  'integration/mirror': { subjects: [`${CONNECT}/mirror/**`, 'docs/start/migration.md'], servers: ['maven'] },
  'integration/monitoring/prometheus': {
    subjects: ['monitoring/**', 'src/broker/monitoring/**'],
    servers: ['prometheus'],
  },
  'integration/openapi': { subjects: ['src/services/**/{routes.ts,routes/**}'] },
  'integration/services': { subjects: ['src/services/{common,registry,rest}/**'], servers: ['maven'] },
  'integration/sql-edges': { subjects: [SQL], servers: ['connector-servers'] },
  'integration/sql-failover': { subjects: ['src/services/sql/server/**'] },
  'integration/sql-oracle/seeds': {
    subjects: [SQL, 'src/streams/operators/**'],
    servers: ['iceberg-readers'],
  },
  'integration/streams-upgrade': {
    subjects: ['src/streams/{encoding,operators,state,topics}/**', 'src/services/sql/{catalog,planner}/**'],
  },
  'integration/upgrade': {
    subjects: [
      'src/{broker/forwarding,broker/quorum,cli/cluster/restart}/**',
      'src/coordination/{metadata/feature*.ts,quorum.proto}',
      'src/protocol/{extensions,stored}/**',
      'test/support/releases.ts',
    ],
  },
  'protocol/fuzz/fuzz.long': { subjects: ['src/protocol/{codec,compression,records,schema}/**'] },
  'services/connect/failover.long': { subjects: [`${CONNECT}/{cluster,runtime,storage}/**`] },
  'services/pipelines/faults.long': {
    subjects: [
      `${CONNECT}/{mirror,runtime}/**`,
      'src/streams/{runtime,tasks}/**',
      'src/services/sql/server/**',
    ],
  },
  'services/registry/failover.long': { subjects: ['src/services/registry/**'] },
  'services/security/routes.long': { subjects: ['src/services/**/{routes.ts,routes/**,security/**}'] },
  'streams/{faults/processes,worker-threads}.long': {
    subjects: ['src/streams/{node,runtime,state,tasks}/**'],
  },
}

/** Nearly every test imports these, so a change of one says nothing about a single test. */
const SHARED_HELPERS = 'test/{support,cluster/support}/**'

export function slowTestOf(file: string): SlowTest | undefined {
  return Object.entries(SLOW_TESTS).find(([name]) => matchesGlob(file, `test/${name}.test.ts`))?.[1]
}

function isAffected(file: string, changed: readonly string[]): boolean {
  const { subjects, servers = [] } = slowTestOf(file) ?? {}
  if (subjects === undefined) return true

  const ownFiles = [...importClosure(file)].filter(
    (imported) => imported.startsWith('test/') && !matchesGlob(imported, SHARED_HELPERS),
  )
  const patterns = [...subjects, ...servers.map((server) => `.ci/${server}`)]
  return changed.some(
    (path) => ownFiles.includes(path) || patterns.some((pattern) => matchesGlob(path, pattern)),
  )
}

/** The files of `integration` that must run after a change of the `changed` files. */
export function selectTests(changed: readonly string[]): string[] {
  return filesBySuite().integration.filter((file) => isAffected(file, changed))
}

export function serversOf(files: readonly string[]): Server[] {
  return [...new Set(files.flatMap((file) => slowTestOf(file)?.servers ?? []))].sort()
}

/**
 * The committed and uncommitted changes since the merge base with the first of `bases` that exists and differs from the checkout.
 * A fresh clone equals its upstream branch, which therefore says nothing about what is new. Null if no base is usable.
 */
export function changesSince(checkout: string, bases: readonly string[]): string[] | null {
  const options = { cwd: checkout }
  const paths = (...words: string[]): string[] =>
    executeSync(['git', ...words], options)
      .split('\0')
      .filter(Boolean)

  for (const base of bases) {
    const { code, stdout } = tryExecuteSync(['git', 'merge-base', 'HEAD', base], options)
    if (code !== 0) continue
    const tracked = paths('diff', '-z', '--name-only', '--no-renames', stdout.trim())
    if (tracked.length > 0) return [...tracked, ...paths('ls-files', '-z', '--others', '--exclude-standard')]
  }
  return null
}

if (import.meta.main) {
  const bases = [process.env.BASE_COMMIT, '@{upstream}', LAST_RELEASE].filter(Boolean)
  const changed = RUNS_ALL ? null : changesSince(resolve(import.meta.dirname, '../..'), bases)
  const files = changed === null ? filesBySuite().integration : selectTests(changed)
  for (const line of process.argv[2] === 'servers' ? serversOf(files) : files.toSorted()) console.log(line)
}
