/**
 * Loses one, two and all disks of a deployment on hosts, behind the HAProxy config that `sluice init --address` wrote.
 *
 *   npm run faults -- deploy-hosts [--directory release] [--only PATTERN]    (root, Linux: network and mount namespaces; HAProxy)
 *
 * With `--directory release`, the last release writes the directory, which then has no shared address.
 */
import assert from 'node:assert/strict'
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { type Launched, launch, tryExecute } from '../../support/processes.ts'
import { buildRelease, LAST_RELEASE } from '../../support/releases.ts'
import { PROGRAM } from '../../support/sluice.ts'
import { Disasters } from '../support/disasters.ts'
import { conclude, wordArgument } from '../support/script.ts'
import { SshHosts } from '../support/ssh-hosts.ts'

const IDS = [1, 2, 3, 4, 5]
const isOldDirectory = wordArgument('directory', ['release']) !== null

// The unit hides /tmp and /var/tmp, so `init` refuses backups there.
const root = mkdtempSync('/opt/sluice-deploy-')
const directory = join(root, 'prod')
const hosts = new SshHosts(root, IDS.length)
const address = `${hosts.hostOf(254)}:9092`
const env = { HOME: root, PATH: hosts.bin + delimiter + process.env.PATH }
let balancer: Launched | undefined

const onHosts = (ids: readonly number[], script: string): Promise<string> =>
  disasters.run(ids.map((id) => `ssh ${hosts.hostOf(id)} '${script}'`).join(' && '))
const disasters: Disasters = new Disasters({
  directory,
  brokers: isOldDirectory ? `${hosts.hostOf(2)}:9092` : address,
  attempt: (command) => tryExecute(['sh', '-ec', command], { cwd: directory, env, input: '' }),
  launch: (command) => launch(['sh', '-ec', command], { cwd: directory, env, detached: true }),
  stop: (ids) => onHosts(ids, 'systemctl stop sluice'),
  // A new file system belongs to root.
  loseDisks: (ids) =>
    onHosts(ids, 'systemctl stop sluice; rm -r /var/lib/sluice; mkdir -p -m 700 /var/lib/sluice/lost+found'),
  boot: (ids) => onHosts(ids, 'systemctl restart sluice'),
})

async function restartBalancer(): Promise<void> {
  await balancer?.kill('SIGTERM')
  if (!isOldDirectory) balancer = launch(['haproxy', '-db', '-f', `${directory}/haproxy.cfg`])
}

async function setUp(): Promise<void> {
  chmodSync(root, 0o755)
  mkdirSync(directory)
  mkdirSync(join(root, 'bucket'), { mode: 0o755 })
  hosts.writeCommand('sluice', `#!/bin/sh\nexec '${process.execPath}' '${PROGRAM}' "$@"\n`)
  for (const id of IDS) await hosts.boot(id)

  const init = `init . --hosts ${[1, 2, 3].map((id) => hosts.hostOf(id))} --backup file://${root}/bucket`
  if (isOldDirectory) {
    const program = join(buildRelease(LAST_RELEASE, root), 'bin/sluice.js')
    await disasters.run(`'${process.execPath}' ${program} ${init} && chmod 777 ${root}/bucket`)
  } else {
    const [chown] = /chown .*/.exec(await disasters.run(`sluice ${init} --address ${address}`))
    await assert.rejects(
      disasters.run('./sluice deploy start'),
      /cannot write to.*using the backup failed on node 1/s,
    )
    await disasters.run(chown)
  }
  const options = await disasters.setUp()
  assert.equal(options.includes(`brokers: ["${address}"]`), !isOldDirectory, options)
  await restartBalancer()
}

/** Afterwards the balancer can reach only the new node, which must then serve the application. */
async function replaceMachine(): Promise<void> {
  hosts.lose(1)
  const output = await disasters.run(
    `./sluice deploy replace-node 1 --with 4 --host ${hosts.hostOf(4)} --execute`,
  )
  if (isOldDirectory) return
  assert.match(output, /reload HAProxy/)
  const config = readFileSync(`${directory}/haproxy.cfg`, 'utf8')
  assert.deepEqual(config.match(/node-\d/g), ['node-2', 'node-3', 'node-4'])
  await disasters.run("sed -i '/node-[23]/s/$/ disabled/' haproxy.cfg")
  await restartBalancer()
}

/** The new host has a user of its own, who can read nothing that the others wrote. */
async function addBrokerWithOtherUser(): Promise<void> {
  await onHosts([5], 'useradd --system --uid 777 sluice')
  await disasters.run(`./sluice deploy add-broker 5 --host ${hosts.hostOf(5)}`)
  await assert.rejects(disasters.run('./sluice deploy start'), /one user id.*failed on node 5/s)
  const userId = (await onHosts([2], 'id -u sluice')).trim()
  await onHosts(
    [5],
    `systemctl stop sluice; sed -i "s/^sluice:x:777/sluice:x:${userId}/" /etc/passwd; chown -R sluice /etc/sluice /var/lib/sluice`,
  )
  await disasters.run('./sluice deploy start && ./sluice cluster balance --execute')
}

const violations: string[] = []
try {
  await disasters.step('Set up', setUp)
  await disasters.step('Replace a machine', replaceMachine)
  await disasters.step('Add a broker with another user id', addBrokerWithOtherUser)
  await disasters.meetAll([2, 3, 4, 5])
} catch (error) {
  violations.push(error.stack)
  for (const id of IDS.filter((one) => existsSync(hosts.journalOf(one))))
    console.log(
      `The log of host ${id} ends with:\n${readFileSync(hosts.journalOf(id), 'utf8').slice(-2_000)}`,
    )
} finally {
  await balancer?.kill('SIGKILL')
  await hosts.close()
  rmSync(root, { recursive: true })
}
conclude(violations, `all ${disasters.orderCount} acknowledged orders are stored exactly once`)
