/**
 * Runs a deployment on three hosts behind the HAProxy config that `sluice init --address` wrote, and replaces a machine.
 *
 *   npm run faults -- deploy-hosts    (root, Linux: network and mount namespaces; HAProxy)
 *
 * The sample kafkajs application knows only the shared address, and each order that it has stored must be found.
 */
import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { PageFollower } from '../../docs/page-follower.ts'
import { ROOT } from '../../docs/pages.ts'
import { type Launched, launch } from '../../support/processes.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { conclude } from '../support/script.ts'
import { SshHosts } from '../support/ssh-hosts.ts'

const IDS = [1, 2, 3, 4]
const WAIT_MS = 120_000

// The unit hides /tmp and /var/tmp, so `init` refuses backups there.
const root = mkdtempSync('/opt/sluice-deploy-')
chmodSync(root, 0o755)
const directory = join(root, 'prod')
const hosts = new SshHosts(root, IDS.length)
const address = `${hosts.hostOf(254)}:9092`
const shell = new PageFollower([], {
  cwd: root,
  env: { HOME: root, PATH: hosts.bin + delimiter + process.env.PATH },
})
const apps: Launched[] = []
let balancer: Launched | undefined

const run = (command: string): Promise<string> => shell.run(command)
const acknowledged = (): string[] =>
  apps.flatMap((app) => app.output().match(/(?<=^Stored order )\S+(?=\n)/gm) ?? [])

async function restartBalancer(): Promise<void> {
  await balancer?.kill('SIGTERM')
  balancer = launch(['haproxy', '-db', '-f', `${directory}/haproxy.cfg`])
}

/** Runs the application until it has stored some orders. */
async function write(): Promise<void> {
  const env = {
    KAFKA_BROKERS: address,
    KAFKA_USER: 'app',
    KAFKA_PASSWORD_FILE: `${directory}/logins/app/password`,
    KAFKA_CA_FILE: `${directory}/logins/app/ca.pem`,
  }
  const before = acknowledged().length
  const app = launch([process.execPath, join(ROOT, 'deploy/compose/app/app.mjs')], { env })
  apps.push(app)
  await until('the application writes', WAIT_MS, () => {
    assert.equal(app.child.exitCode, null, app.output().slice(-2_000))
    return acknowledged().length > before + 20
  })
  await app.kill('SIGTERM')
}

async function step(title: string, work: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now()
  await work()
  const seconds = Math.round((performance.now() - startMs) / 1_000)
  await write()
  const stored = new Set((await run("./sluice consume orders --format '%k\\n'")).split('\n'))
  assert.deepEqual(
    acknowledged().filter((id) => !stored.has(id)),
    [],
  )
  console.log(`${title}: ${seconds} s, ${acknowledged().length} orders so far`)
}

async function setUp(): Promise<void> {
  mkdirSync(join(root, 'bucket'))
  chmodSync(join(root, 'bucket'), 0o777)
  hosts.writeCommand('sluice', `#!/bin/sh\nexec '${process.execPath}' '${PROGRAM}' "$@"\n`)
  for (const id of IDS) await hosts.boot(id)

  const names = [1, 2, 3].map((id) => hosts.hostOf(id))
  await run(`sluice init prod --hosts ${names} --backup file://${root}/bucket --address ${address}`)
  await run('cd prod')
  await run('./sluice deploy start && ./sluice topic create orders --partitions 6')
  const options = await run('./sluice deploy add-login app --producer --topic orders')
  assert.ok(options.includes(`brokers: ["${address}"]`), options)
  await restartBalancer()
}

/** Afterwards the balancer can reach only the new node, which must then serve the application. */
async function replaceMachine(): Promise<void> {
  hosts.lose(1)
  assert.match(
    await run(`./sluice deploy replace-node 1 --with 4 --host ${hosts.hostOf(4)}`),
    /reload HAProxy/,
  )
  assert.deepEqual(readFileSync(`${directory}/haproxy.cfg`, 'utf8').match(/node-\d/g), [
    'node-2',
    'node-3',
    'node-4',
  ])
  await run("sed -i '/node-[23]/s/$/ disabled/' haproxy.cfg")
  await restartBalancer()
}

const violations: string[] = []
try {
  await step('Set up', setUp)
  await step('Replace a machine', replaceMachine)
} catch (error) {
  violations.push(error.stack)
  for (const id of IDS.filter((one) => existsSync(hosts.journalOf(one))))
    console.log(
      `The log of host ${id} ends with:\n${readFileSync(hosts.journalOf(id), 'utf8').slice(-2_000)}`,
    )
} finally {
  await Promise.all([...apps, balancer].map((one) => one?.kill('SIGKILL')))
  await hosts.close()
  rmSync(root, { recursive: true })
}
conclude(violations, `all ${acknowledged().length} acknowledged orders are stored`)
