/** `sluice start` as a process: its output, config validation and the `--nodes` supervisor. */
import { chmodSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { beforeEach, expect, it, onTestFinished } from 'vitest'
import { freePort, freePortWith } from '../cluster/support/free-port.ts'
import { executeSync, launch } from '../support/processes.ts'
import { sluiceCommand } from '../support/sluice.ts'
import { testDirectory } from '../support/test-directory.ts'

/** Offsets of the client, observability and controller ports of three nodes. */
const CLUSTER_PORTS = [0, 1, 2].flatMap((node) => [node, 10 + node, 1_000 + node])

let directory: string
beforeEach(() => {
  directory = testDirectory()
})

function sluice(command: string, environment: Record<string, string> = {}) {
  const { child, exited, kill, printed } = launch(sluiceCommand(command), {
    cwd: directory,
    env: environment,
  })
  // Nodes inherit standard error, so this also waits for them.
  onTestFinished(() => kill('SIGTERM'))
  return { child, result: exited, prints: (text: string) => printed(text, 30_000) }
}

const failure = (text: string) => ({ code: 1, output: expect.stringContaining(text) })

it('starts from a UTF-16 file and greets with the advertised address', async () => {
  const properties =
    '\ufefflisteners=IN://127.0.0.1:0,OUT://127.0.0.1:0\r\nadvertised.listeners=OUT://localhost:1234\r\nnum.io.threads=8'
  writeFileSync(join(directory, 'a.properties'), properties, 'utf16le')
  const node = sluice('start', {
    SLUICE_CONFIG: 'a.properties',
    SLUICE_DATA_DIR: 'mine',
    SLUICE_LOG_LEVEL: 'INFO',
  })
  await node.prints('point any Kafka client at localhost:1234')
  await node.prints('bin/sluice.js produce my-topic')
  await node.prints('Listener OUT://127.0.0.1:0 uses PLAINTEXT')
  await node.prints('does not have: num.io.threads')
  expect(readdirSync(directory).sort()).toEqual(['a.properties', 'mine'])
})

it('keeps other users out of a new data directory, and out of one that an earlier release left open', async () => {
  const data = join(directory, 'data')
  for (const _ of ['new', 'existing']) {
    const node = sluice('start --listen 127.0.0.1:0 --data-dir data')
    await node.prints('listening on')
    expect(statSync(data).mode & 0o077).toBe(0)
    expect(readdirSync(data).filter((name) => statSync(join(data, name)).mode & 0o007)).toEqual([])
    node.child.kill('SIGTERM')
    await node.result
    chmodSync(data, 0o755)
  }
})

it('refuses a config before it touches the disk', async () => {
  expect(await sluice('start --listen 127.0.0.1:0 --set authorizer.class.name=a.B').result).toMatchObject(
    failure('full access'),
  )
  expect(readdirSync(directory)).toEqual([])
})

it('refuses dynamic security, listener and limit configs, and logs ineffective tuning', async () => {
  const address = `127.0.0.1:${await freePort()}`
  const node = sluice(`start --listen ${address}`)
  await node.prints('listening on')
  const run = (command: string) => sluice(command, { SLUICE_BOOTSTRAP: address }).result
  for (const config of [
    'max.connections.per.ip.overrides=127.0.0.1:0',
    'listeners=SSL://:9093',
    'listener.name.controller.ssl.client.auth=none',
  ])
    expect(await run(`config alter 1 -t broker --set ${config}`)).toMatchObject(failure('INVALID_CONFIG'))
  expect(await run('config alter 1 -t broker --set num.io.threads=9 --unset listeners')).toMatchObject({
    code: 0,
  })
  await node.prints('Dynamic config num.io.threads is not supported')
  expect(await run('topic create a -c preallocate=true')).toMatchObject({ code: 0 })
  await node.prints('Topic config preallocate is not supported')
})

it('runs --nodes on all interfaces, reports a killed node, and leaves no orphans', async () => {
  const port = await freePortWith(CLUSTER_PORTS)
  const cluster = sluice(
    `start --nodes 3 --listen 0.0.0.0:${port} --set observability.listener=127.0.0.1:${port + 10}`,
  )
  await cluster.prints('point any Kafka client')
  expect((await fetch(`http://127.0.0.1:${port + 12}/livez`)).status).toBe(200)
  const { output } = await sluice(`cluster info --bootstrap 127.0.0.1:${port}`).result
  expect(output.match(/127\.0\.0\.1/g)).toHaveLength(3)

  const pid = executeSync(['pgrep', '-P', String(cluster.child.pid), '-f', 'node-id 2'])
  process.kill(Number.parseInt(pid, 10), 'SIGKILL')
  await cluster.prints('node 2 exited (SIGKILL)')
  await cluster.prints(`start --node-id 2 --listen 0.0.0.0:${port + 1}`)

  cluster.child.kill('SIGKILL')
  await cluster.result
  expect(await sluice(`start --nodes 5 --listen 0.0.0.0:${port}`).result).toMatchObject(
    failure('holds a cluster of 3 nodes'),
  )
})

it('stops all nodes when one fails to start', async () => {
  const port = await freePortWith(CLUSTER_PORTS)
  const occupant = createServer().listen(port + 11, '127.0.0.1')
  onTestFinished(() => void occupant.close())
  const cluster = sluice(
    `start --nodes 3 --listen 127.0.0.1:${port} --set observability.listener=127.0.0.1:${port + 10}`,
  )
  expect(await cluster.result).toMatchObject(failure('node 2 failed to start'))
})

it('takes a properties file as its argument, and names the line of an invalid value', async () => {
  writeFileSync(join(directory, 'server.properties'), '# comment\nlog.retention.ms=abc\n')
  expect(await sluice('start server.properties --listen 0 --roles both').result).toMatchObject(
    failure('(set by server.properties:2)'),
  )
})
