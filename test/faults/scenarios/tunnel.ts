/**
 * Reaches a cluster through one port of a real `ssh -L`. Its brokers advertise localhost:9092 to 9094, and on the clients' machine
 * another cluster has those ports.
 *
 *   npm run faults -- tunnel [--clients kafkajs,replacement,librdkafka,java,franz-go]
 *
 * The clients name the tunnel in their ids, and the CLI finds it by itself. The tunnel breaks twice. The other cluster must stay empty.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { execute, type Launched, launch, tryExecute } from '../../support/processes.ts'
import { sluiceCommand } from '../../support/sluice.ts'
import { until } from '../../support/wait.ts'
import { NodeNetworks } from '../support/node-networks.ts'
import { awaitFlowing, drain, Pipeline, pipelineCommands } from '../support/pipeline.ts'
import { conclude, pause } from '../support/script.ts'

const [SERVER, LAPTOP] = [1, 2]
const TUNNEL = 'localhost:19092'
const LOCAL = 'localhost:9092'

const commands = pipelineCommands()
const networks = new NodeNetworks(2)
const directory = mkdtempSync(join(tmpdir(), 'sluice-tunnel-'))
const key = join(directory, 'key')
const on = (machine: number, command: readonly string[]) => [...networks.launcherOf(machine), ...command]
const sluice = (words: string, bootstrap: string, input?: string) =>
  tryExecute(on(LAPTOP, sluiceCommand(words, bootstrap)), { input })
const awaitHealthy = (bootstrap: string) =>
  until(
    `${bootstrap} is healthy`,
    120_000,
    async () => (await sluice('cluster health', bootstrap)).code === 0,
  )

function openTunnel(): Launched {
  const options = ['StrictHostKeyChecking=no', 'UserKnownHostsFile=/dev/null', 'ConnectionAttempts=10']
  const ssh = ['ssh', '-F', 'none', '-N', '-i', key, ...options.flatMap((option) => ['-o', option])]
  return launch(on(LAPTOP, [...ssh, '-L', '19092:localhost:9093', networks.hostOf(SERVER)]))
}

await execute(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', key])
mkdirSync('/run/sshd', { recursive: true })
const sshd = [
  '/usr/sbin/sshd',
  '-D',
  '-f',
  '/dev/null',
  '-h',
  key,
  '-o',
  `AuthorizedKeysFile=${key}.pub`,
  '-o',
  'StrictModes=no',
]
launch(on(SERVER, sshd))
for (const machine of [SERVER, LAPTOP])
  launch(on(machine, sluiceCommand(`start --nodes 3 --data-dir ${directory}/${machine}`)), {
    stdio: 'ignore',
  })
let tunnel = openTunnel()

const pipelines: Pipeline[] = []
const violations: string[] = []
try {
  for (const bootstrap of [LOCAL, TUNNEL]) await awaitHealthy(bootstrap)
  for (const bootstrap of [LOCAL, TUNNEL]) await sluice('topic create notes --partitions 3', bootstrap)
  console.log((await sluice('produce notes --key-separator :', TUNNEL, 'a:1\nb:2\nc:3\n')).output)
  const { stdout } = await sluice('consume notes --from-beginning --max-messages 3', TUNNEL)
  if (stdout.trim().split('\n').sort().join() !== '1,2,3') violations.push(`The CLI has read ${stdout}`)

  for (const [name, command] of commands) {
    for (const topic of [`${name}-in`, `${name}-out`])
      await sluice(`topic create ${topic} --partitions 6`, TUNNEL)
    pipelines.push(
      new Pipeline(name, on(LAPTOP, command), TUNNEL, { CLIENT_ID: `${name};sluice.address=${TUNNEL}` }),
    )
  }
  await awaitFlowing(pipelines)
  for (const _ of [1, 2]) {
    await tunnel.kill('SIGKILL')
    tunnel = openTunnel()
    await pause(15_000)
  }
  await drain(pipelines)

  const topics = JSON.parse((await sluice('topic list -o json', LOCAL)).stdout).map(({ topic }) => topic)
  const { stdout: records } = await sluice('consume notes --from-beginning', LOCAL)
  if (topics.join() !== 'notes' || records !== '')
    violations.push(`The other cluster has the topics ${topics} and the notes ${records}`)
} catch (error) {
  violations.push(String(error))
  for (const { stderr } of [tunnel, ...pipelines.map(({ process }) => process)])
    console.log(stderr().slice(-2_000))
} finally {
  violations.push(...pipelines.flatMap((pipeline) => pipeline.report()))
  // This also kills the processes of both machines.
  networks.remove()
}
rmSync(directory, { recursive: true, maxRetries: 5 })
conclude(violations, 'every record went through the tunnel once, and none to the other cluster')
