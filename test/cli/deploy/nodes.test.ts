/** The guards of the commands that change nodes, on a simulated cluster. A stand-in for the shell acts on that cluster. */
import { appendFileSync, cpSync, existsSync, writeFileSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import { parse } from 'yaml'
import { composeProject } from '../../../src/cli/deploy/compose-project.ts'
import { Deployment } from '../../../src/cli/deploy/deployment.ts'
import { startSimulation } from '../../../src/embedded/start-simulation.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { nodePrivateFiles } from '../../../src/runtime/node/files/private-files.ts'
import { quote } from '../../../src/runtime/node/process/invocation.ts'
import { nodeRandom } from '../../../src/runtime/node/random.ts'
import { describeCertificate } from '../../../src/security/tls/key-stores.ts'
import { accepted } from '../../broker/config/support.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { person } from '../safeguards/support.ts'
import { sluiceIn } from '../simulated-terminal.ts'
import { offline, read } from './support.ts'

const open = (path: string) =>
  new Deployment({ clock: { wallMs: Date.now }, random: nodeRandom, files: nodePrivateFiles }, path)

async function startDeployment() {
  const directory = testDirectory()
  await offline(`init ${directory} --compose`)
  writeFileSync(`${directory}/admin.properties`, 'bootstrap.servers=node-1:9092,node-2:9092,node-3:9092\n')
  const world = await startSimulation({ nodes: 3 })
  onTestFinished(() => world[Symbol.asyncDispose]())

  const changes: string[] = []
  const hooks = { onStop: async () => {}, findsProject: true }
  const run = async (line: string) => {
    const [, verb, id] = /docker compose (\w+)(?:.* sluice-(\d))?/.exec(line)
    if (verb === 'ps') return hooks.findsProject ? null : 'exit code 1'
    changes.push(`${verb} ${id}`)
    if (verb === 'stop') await hooks.onStop()
    return null
  }
  const sluice = (words: string, overrides = {}) =>
    sluiceIn(world, words, undefined, overrides, readHostFile, run)
  const deploy = (words: string, overrides = {}) =>
    sluice(`deploy ${words} --dir ${directory} --timeout 30s`, overrides)
  await sluice('topic create orders -p 3 -r 3')
  return { directory, world, changes, hooks, sluice, deploy }
}

it.each([
  ['replace-disk 2', 'deletes everything in the volume of sluice-2, with 3 replicas'],
  [
    'replace-node 2 --with 4',
    'node 2 on sluice-2 leaves the cluster for good, after the copy of its 3 replicas',
  ],
  ['change-password admin', 'user admin can no longer log in'],
])('%s says what it destroys, and changes nothing in a dry run or after a refusal', async (words, loss) => {
  const { directory, changes, deploy } = await startDeployment()
  const errors = expect.stringContaining(loss)
  expect(await deploy(`${words} --dry-run`)).toMatchObject({ exitCode: 0, errors })
  expect(await deploy(words, person('n'))).toMatchObject({ exitCode: 5, errors })
  expect(changes).toEqual([])
  expect(['node-4', 'admin.new-password'].filter((name) => existsSync(`${directory}/${name}`))).toEqual([])
})

it('keeps a disk and a node that hold the only replica', async () => {
  const { world, changes, sluice, deploy } = await startDeployment()
  await sluice('topic create single -p 3 -r 1')
  expect((await deploy('replace-disk 2 --execute')).errors).toMatch(
    /only complete copy of single-\d.*--replication-factor 3/,
  )

  await world.kill(2)
  await world.advance(15_000)
  expect((await deploy('replace-disk 2 --execute')).errors).toContain('add --accept-loss')
  expect((await deploy('replace-disk 2 --accept-loss --dry-run')).errors).toMatch(
    /records of single-\d are lost/,
  )
  expect((await deploy('replace-node 2 --with 4 --execute')).errors).toContain(
    'only copy of partitions of single',
  )
  expect(changes).toEqual([])
})

it('deletes nothing if another node fails while the node stops', async () => {
  const { world, changes, hooks, deploy } = await startDeployment()
  hooks.onStop = async () => {
    void world.kill(2)
    void world.kill(3)
  }
  const { exitCode, errors } = await deploy('replace-disk 2 --execute')
  expect({ exitCode, changes }).toEqual({ exitCode: 1, changes: ['stop 2'] })
  expect(errors).toMatch(/Node 2 still has its data.*deploy start/s)
})

it('stops no second node, and changes nothing without a quorum', async () => {
  const { world, changes, deploy } = await startDeployment()
  await world.kill(3)
  await world.advance(15_000)
  expect((await deploy('replace-disk 2 --execute')).errors).toContain('not safe to stop')
  expect((await deploy('replace-node 2 --with 4 --execute')).errors).toContain('node 3 is down')

  await world.kill(2)
  await world.advance(15_000)
  for (const words of [
    'replace-disk 2 --accept-loss --execute',
    'replace-node 2 --with 4 --execute',
    'add-broker 4',
  ])
    expect((await deploy(words)).errors, words).toContain('sluice deploy start')
  expect(changes).toEqual([])
})

it('refuses wrong ids and hosts, and a Compose project that does not run the cluster', async () => {
  const { changes, hooks, deploy } = await startDeployment()
  const cases = {
    'replace-disk 7 --execute': 'has no node 7, only 1, 2, 3',
    'replace-node 3 --with 3 --execute': 'deploy replace-disk 3',
    'replace-node 3 --with 2 --execute': 'is a voter already',
    'remove-broker 3 --execute': 'is a voter',
    'add-broker 4 --host a': 'leave --host out',
  }
  for (const [words, problem] of Object.entries(cases))
    expect((await deploy(words)).errors, words).toContain(problem)
  hooks.findsProject = false
  for (const words of ['replace-disk 2 --execute', 'add-broker 4'])
    expect((await deploy(words)).errors).toContain('COMPOSE_PROJECT_NAME')
  expect(changes).toEqual([])
})

it('writes a node for another host, with its own certificate and the files of the first', async () => {
  const directory = testDirectory()
  await offline(`security init --dir ${directory} --hosts fd00::1,b.test,c.test`)
  appendFileSync(`${directory}/node-1/server.properties`, 'log.retention.ms=1234\nbroker.host.id=first\n')
  writeFileSync(`${directory}/node-1/backup.key`, 'key')
  const deployment = open(directory)
  for (const [id, host, problem] of [
    [4, 'b.test', 'node 2 already runs on b.test'],
    [2, 'd.test', 'node 2 already runs on b.test'],
    [4, '-oProxyCommand=id', 'neither a host name'],
  ])
    expect(() => deployment.writeNode({ id, host }, deployment.node(1))).toThrow(problem)

  deployment.writeNode({ id: 4, host: 'd.test' }, deployment.node(1))
  const { config, warnings } = accepted({ properties: read(`${directory}/node-4/server.properties`) })
  expect({ id: config.nodeId, roles: config.quorum.roles, warnings }).toEqual({
    id: 4,
    roles: ['broker'],
    warnings: [],
  })
  expect([...config.advertised.values()].map(({ host }) => host)).toEqual(['d.test', 'd.test'])
  expect([config.statics.get('log.retention.ms'), config.statics.has('broker.host.id')]).toEqual([
    '1234',
    false,
  ])
  expect(describeCertificate(read(`${directory}/node-4/node.pem`)).alternativeNames).toContain('DNS:d.test')
  expect(read(`${directory}/node-4/backup.key`)).toBe('key')

  deployment.retire(deployment.node(4))
  expect(() => deployment.writeNode({ id: 4, host: 'e.test' }, deployment.node(1))).toThrow('choose a new id')
})

it('edits every file of the Compose project that the manual of 0.4.0 set up, and runs Compose there', async () => {
  const root = testDirectory()
  cpSync(`${import.meta.dirname}/../../../deploy/compose`, root, { recursive: true })
  writeFileSync(
    `${root}/.env`,
    'COMPOSE_FILE=docker-compose.yml\r\nCOMPOSE_FILE="app.yml:secure.yml:backup.yml"\r\n',
  )
  await offline(`security init --compose --dir ${root}/sluice-security`)
  const deployment = open(`${root}/sluice-security`)
  const commands: string[] = []
  const machines = composeProject(deployment, { quote, run: async (line) => void commands.push(line) })

  const old = deployment.node(3)
  const node = deployment.writeNode({ id: 4 }, old)
  for (const _attempt of [1, 2]) machines.define(node, old)
  await machines.start(node)
  machines.forget(old)

  const [own, backup, app] = ['sluice-security/docker-compose.yml', 'backup.yml', 'app.yml'].map((file) =>
    read(`${root}/${file}`),
  )
  expect(parse(own).services['sluice-4']).toMatchObject({
    hostname: 'sluice-4',
    ports: ['127.0.0.1:9095:9095'],
    volumes: ['sluice-4:/data', './node-4:/etc/sluice:ro,z'],
  })
  expect(Object.keys(parse(own).volumes)).toEqual(['sluice-1', 'sluice-2', 'sql', 'sluice-4'])
  expect(own).not.toContain('sluice-3')
  expect(backup).toMatch(/^# Encrypted backups.* {2}sluice-2: \*backup\n {2}sluice-4: \*backup\n/s)
  expect(Object.keys(parse(app).services.app.depends_on)).toEqual(['sluice-1', 'sluice-2'])
  expect(commands).toEqual([expect.stringMatching(`^cd ${root} && docker compose up .* sluice-4$`)])
})

it("keeps the shared address and the balancer's servers current, with the operator's changes", async () => {
  const directory = testDirectory()
  await offline(`init ${directory} --hosts a.test,b.test,c.test --backup s3://acme --address a.test:9093`)
  const file = `${directory}/haproxy.cfg`
  writeFileSync(file, `${read(file).replace('b.test:9095', '$& weight 2')}  maxconn 500\n`)
  const deployment = open(directory)

  const { configs } = deployment.writeNode({ id: 4, host: 'fd00::4' }, deployment.node(1))
  expect(configs['advertised.listeners']).toBe(
    'CLIENT://[fd00::4]:9092,REPLICATION://[fd00::4]:9192,SHARED://a.test:9093',
  )
  expect(describeCertificate(read(`${directory}/node-4/node.pem`)).alternativeNames).toContain('DNS:a.test')
  for (const _attempt of [1, 2]) deployment.writeBootstrap(deployment.nodes().filter(({ id }) => id !== 3))
  expect(read(file).split('\n').slice(-7, -1)).toEqual([
    '  server node-1 a.test:9095',
    '  server node-1-dns a.test:9095 backup resolvers dns resolve-opts allow-dup-ip',
    '  server node-2 b.test:9095 weight 2',
    '  server node-2-dns b.test:9095 backup resolvers dns resolve-opts allow-dup-ip',
    '  server node-4 [fd00::4]:9095',
    '  maxconn 500',
  ])
})

it('serves other machines from a further broker on Compose too', async () => {
  const directory = testDirectory()
  await offline(`init ${directory} --compose --advertise box.test`)
  const deployment = open(directory)
  const node = deployment.writeNode({ id: 4 }, deployment.node(1))
  composeProject(deployment, { quote, run: async () => {} }).define(node, deployment.node(1))
  expect(node.address).toEqual({ host: 'box.test', port: 9095 })
  expect(describeCertificate(read(`${directory}/node-4/node.pem`)).alternativeNames).toContain('DNS:box.test')
  expect(parse(read(`${directory}/docker-compose.yml`)).services['sluice-4'].ports[0]).toBe('9095:9095')
})
