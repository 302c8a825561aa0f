/**
 * Follows docs/operate/production.md and day-two.md on three hosts, with an upgrade from the last release and a restore.
 *
 *   npm run faults -- day-two [--directory release]    (root, Linux: network and mount namespaces)
 *
 * The sample kafkajs application writes throughout, except during the restore, and must find each acknowledged order exactly once.
 * With `--directory release`, the last release writes the directory, by the steps of its own manual.
 */
import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { PageFollower } from '../../docs/page-follower.ts'
import { ROOT, read } from '../../docs/pages.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { buildRelease, LAST_RELEASE } from '../../support/releases.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { conclude, wordArgument } from '../support/script.ts'
import { SshHosts } from '../support/ssh-hosts.ts'

const IDS = [1, 2, 3, 4, 5]
const WAIT_MS = 120_000
const isOldDirectory = wordArgument('directory', ['release']) !== null

// The unit hides /tmp and /var/tmp, so `init` refuses backups there.
const root = mkdtempSync('/opt/sluice-day-two-')
chmodSync(root, 0o755)
const directory = join(root, 'prod')
const bucket = `file://${root}/bucket`
const hosts = new SshHosts(root, IDS.length)
const pages = new PageFollower(
  ['production', 'day-two'].map((page) =>
    read(`docs/operate/${page}.md`)
      .replaceAll(/10\.0\.0\.(\d)/g, (_match, id) => hosts.hostOf(Number(id)))
      .replace(/s3:\/\/acme\S+ --region \S+/, bucket)
      // How full this machine's disk is lies outside the test. The last release does not know every config that this `init` writes.
      .replace(
        'sluice doctor\nReady for production: 0 errors, 0 warnings',
        'sluice doctor --skip disk,config\nReady for production: 0 errors, 0 warnings…',
      ),
  ),
  { cwd: root, env: { HOME: root, PATH: hosts.bin + delimiter + process.env.PATH } },
)
const apps: Launched[] = []

const run = (command: string): Promise<string> => pages.run(command)
const json = async (words: string) => JSON.parse(await run(`./sluice ${words} --json`))
const onHost = (id: number, command: string): Promise<string> => run(`ssh ${hosts.hostOf(id)} '${command}'`)
const acknowledged = (): string[] =>
  apps.flatMap((app) => app.output().match(/(?<=^Stored order )\S+(?=\n)/gm) ?? [])

/** The nodes run `nodeProgram`, and all other commands are this version's. */
function install(nodeProgram: string): void {
  const exec = (program: string): string => `exec '${process.execPath}' '${program}' "$@"`
  hosts.writeCommand(
    'sluice',
    `#!/bin/sh\nif [ "$1" = start ]; then ${exec(nodeProgram)}; fi\n${exec(PROGRAM)}\n`,
  )
}

function startApp(login: string, ids: readonly number[]): void {
  const env = {
    KAFKA_BROKERS: ids.map((id) => `${hosts.hostOf(id)}:9092`).join(),
    KAFKA_USER: login,
    KAFKA_PASSWORD_FILE: `${directory}/logins/${login}/password`,
    KAFKA_CA_FILE: `${directory}/logins/${login}/ca.pem`,
  }
  apps.push(launch([process.execPath, join(ROOT, 'deploy/compose/app/app.mjs')], { env }))
}

async function stopApp(app = apps.at(-1)): Promise<void> {
  const { code, stderr } = await app.kill('SIGTERM')
  assert.equal(code, 0, stderr)
}

async function step(title: string, work: () => Promise<unknown> = () => pages.follow(title)): Promise<void> {
  const startMs = performance.now()
  await work()
  const app = apps.at(-1)
  const before = app.output().length
  await until('the application writes', WAIT_MS, () => {
    assert.equal(app.child.exitCode, null, app.output().slice(-2_000))
    return app.output().slice(before).split('Stored order').length > 5
  })
  console.log(
    `${title}: ${Math.round((performance.now() - startMs) / 1_000)} s, ${acknowledged().length} orders so far`,
  )
}

async function expectVoters(ids: readonly number[]): Promise<void> {
  const { nodes } = await json('cluster health')
  assert.deepEqual(
    nodes.map(({ nodeId, isVoter }) => ({ nodeId, isVoter })),
    ids.map((nodeId) => ({ nodeId, isVoter: true })),
  )
}

async function setUp(oldProgram: string): Promise<void> {
  if (!isOldDirectory) return void (await pages.follow('Set up the cluster'))

  const configs = `log.dirs=/var/lib/sluice\nobservability.listener=:9644\nobject.store.url=${bucket}\nbackup.enable=true\nbackup.key.file=/etc/sluice/backup.key`
  await pages.follow('Set up the cluster', async () => true)
  await run(
    `'${process.execPath}' ${oldProgram} security init --dir prod --hosts ${[1, 2, 3].map((id) => hosts.hostOf(id))}`,
  )
  await run('openssl rand -base64 32 > backup.key')
  await run(
    `for node in prod/node-*; do echo '${configs}' >> $node/server.properties; install -m 600 backup.key $node; done`,
  )
  // Such a directory has no script, so `./sluice` is the installed command.
  symlinkSync(join(hosts.bin, 'sluice'), join(directory, 'sluice'))
  await run(`export SLUICE_COMMAND_CONFIG=${directory}/admin.properties`)
  await run('sluice deploy start --dir prod')
}

/** Restores a point from before the last change of the password. */
async function restore(ids: readonly number[]): Promise<void> {
  await stopApp()
  const point = await json('backup create')
  await run('./sluice deploy change-password admin --execute')
  await run(`./sluice deploy restore --point ${point.id} --execute`)
  startApp('app-2', ids)
}

async function followPages(): Promise<void> {
  const oldProgram = join(buildRelease(LAST_RELEASE, root), 'bin/sluice.js')
  mkdirSync(join(root, 'bucket'))
  chmodSync(join(root, 'bucket'), 0o777)
  install(oldProgram)
  for (const id of IDS) await hosts.boot(id)

  await step('Set up the cluster', async () => {
    await setUp(oldProgram)
    await run('cd prod')
    await run(
      './sluice topic create orders --partitions 6 && ./sluice deploy add-login app --producer --topic orders',
    )
    startApp('app', [1, 2, 3])
  })
  await step('Upgrade', async () => {
    install(PROGRAM)
    await run(
      "./sluice cluster restart --run 'ssh {host} sudo systemctl restart sluice' && ./sluice cluster upgrade",
    )
    // The application moves to its gateway only at its next metadata refresh.
    await run('./sluice doctor --skip disk,clients')
  })
  await step('Give an application a login')
  await step('Refuse a host that has a node', async () => {
    await onHost(4, 'mkdir /etc/sluice && echo node.id=9 > /etc/sluice/server.properties')
    const { stderr } = await pages.attempt(`./sluice deploy add-broker 4 --host ${hosts.hostOf(4)}`)
    assert.match(stderr, /belongs to another node.*repeat the command/s)
    await onHost(4, 'rm -r /etc/sluice')
  })
  await step('Add a broker')
  await step('Remove a broker')
  await step('Replace a machine', async () => {
    hosts.lose(3)
    await pages.follow('Replace a machine')
    await expectVoters([1, 2, 5])
    assert.match(
      await onHost(1, 'grep quorum.voters /etc/sluice/server.properties'),
      /=1@[^,]+,2@[^,]+,5@[^,]+$/,
    )
  })
  await step('Replace a disk', async () => {
    await onHost(2, 'touch /var/lib/sluice/marker')
    await pages.follow('Replace a disk')
    await onHost(2, 'test ! -e /var/lib/sluice/marker')
    await expectVoters([1, 2, 5])
  })
  await step('Change a password', async () => {
    await pages.follow('Change a password', async (command) => command.includes('change-password services'))
    rmSync(join(directory, 'admin.properties'))
    await run('./sluice deploy change-password admin --execute && ./sluice topic list')
    if (!isOldDirectory)
      await onHost(1, `${/^sluice user alter admin .*/m.exec(read('docs/operate/day-two.md'))[0]} --dry-run`)
  })
  await step("Change an application's password", () =>
    pages.follow("Change an application's password", async (command) => {
      if (!command.includes('docker compose')) return false
      const old = apps.at(-1)
      await step('Start a second instance', async () => startApp('app-2', [1, 2, 5]))
      await stopApp(old)
      return true
    }),
  )
  await step('Rehearse a restore')
  await step('Restore', () => restore([1, 2, 5]))

  await expectVoters([1, 2, 5])
  await stopApp()
  const stored = await run("./sluice consume orders --format '%k\\n'")
  assert.deepEqual(stored.split('\n').sort(), acknowledged().sort())
  assert.deepEqual(pages.remainingTitles, [])
}

const violations: string[] = []
try {
  await followPages()
} catch (error) {
  violations.push(error.stack)
  for (const id of IDS.filter((one) => existsSync(hosts.journalOf(one))))
    console.log(
      `The log of host ${id} ends with:\n${readFileSync(hosts.journalOf(id), 'utf8').slice(-2_000)}`,
    )
} finally {
  await Promise.all(apps.map((app) => app.kill('SIGKILL')))
  await hosts.close()
  rmSync(root, { recursive: true })
}
conclude(violations, `all ${acknowledged().length} acknowledged orders are stored exactly once`)
