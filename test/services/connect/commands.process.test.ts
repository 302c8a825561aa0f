/** `sluice connector` and `sluice mirror`, as processes. Both clusters have SASL and ACLs, and the first also TLS. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { Client } from '../../../src/client/index.ts'
import { startCluster } from '../../../src/embedded/testing.ts'
import { temporaryDirectory } from '../../../src/runtime/node/files/temporary-directory.ts'
import { tryExecute } from '../../support/processes.ts'
import { sluiceCommand, spawnSluice } from '../../support/sluice.ts'
import { eventually } from '../../support/wait.ts'
import { spawnWorker } from './support.ts'

const directory = temporaryDirectory('connect-commands-')
const write = (name: string, content: string): string => {
  writeFileSync(join(directory.path, name), content)
  return join(directory.path, name)
}
const MIRROR_STATE = 'sluice-mirror-'
const [east, west] = await Promise.all([
  startCluster({
    tls: true,
    users: { worker: 'w-secret', reader: 'r-secret' },
    records: { orders: ['a', 'b'] },
    acls: [
      { user: 'worker', allow: ['ALL'], topic: '*' },
      { user: 'worker', allow: ['ALL'], group: '*' },
      { user: 'worker', allow: ['ALL'], transactionalId: '*' },
    ],
  }),
  startCluster({ users: { writer: 'x-secret' }, acls: [] }),
])

afterAll(async () => {
  await Promise.all([east.close(), west.close()])
  directory.remove()
})

function propertiesOf(cluster, user: string): Record<string, string> {
  const { ssl, sasl } = cluster.clientOptions(user)
  return {
    'security.protocol': ssl ? 'SASL_SSL' : 'SASL_PLAINTEXT',
    'sasl.mechanism': 'SCRAM-SHA-512',
    'sasl.jaas.config': `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${sasl.password}";`,
    ...(ssl && { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': write('ca.pem', String(ssl.ca)) }),
  }
}

function clientOf(cluster): Client {
  const { brokers: bootstrap, ssl, sasl } = cluster.clientOptions()
  return new Client({ bootstrap, ssl, sasl })
}

async function run(...words: string[]) {
  const { code, stdout, stderr } = await tryExecute(sluiceCommand(words))
  return { code, output: stdout, errors: stderr }
}

describe.concurrent('the commands', () => {
  it('manage a connector on a worker that logs in over TLS', async () => {
    await using worker = await spawnWorker(east.bootstrap, {
      ...propertiesOf(east, 'worker'),
      'allowed.directories': directory.path,
    })
    const connector = (...words: string[]) => run('connector', ...words, '--connect', worker.url)
    const change = async (...words: string[]) => expect(await connector(...words)).toMatchObject({ code: 0 })
    const out = join(directory.path, 'out')
    const file = write(
      'sink.properties',
      `name=sink\nconnector.class=FileStreamSink\ntopics=orders\nfile=${out}`,
    )
    const [invalid, plugins] = await Promise.all([
      connector('validate', '-f', file, '--set', 'tasks.max=0'),
      connector('plugins', 'FileStreamSource'),
      change('create', '-f', file),
    ])
    expect(invalid).toMatchObject({ code: 1, output: 'tasks.max: must be at least 1\n' })
    expect(plugins.output).toMatch(/batch\.size +INT +2000/)
    await worker.tasksAre('sink', 'FAILED')
    expect(await connector('status', 'sink')).toMatchObject({
      code: 1,
      output: expect.stringContaining('Not valid JSON'),
    })
    const [table, json] = await Promise.all([connector('list'), connector('list', '-o', 'json')])
    expect(table.output).toMatch(/^sink +sink +FAILED/m)
    expect(JSON.parse(json.output)).toMatchObject([{ state: 'RUNNING', overall: 'FAILED' }])
    await change('update', 'sink', '--set', 'value.converter=StringConverter')
    await eventually(() => readFileSync(out, 'utf8') === 'a\nb\n')
    const [list, config] = await Promise.all([
      connector('list', '-o', 'json'),
      connector('config', 'sink'),
      change('restart', 'sink', '--failed'),
    ])
    expect(JSON.parse(list.output)).toMatchObject([{ name: 'sink', running: 1 }])
    expect(config.output).toContain('value.converter=StringConverter\n')
    await change('pause', 'sink')
    await worker.tasksAre('sink', 'PAUSED')
    await change('stop', 'sink')
    const { output: offsets } = await connector('offsets', 'sink')
    for (const verb of ['reset-offsets', 'delete']) await change(verb, 'sink', '--dry-run')
    const { errors } = await connector('reset-offsets', 'sink', '--execute')
    expect(errors).toContain(
      `To undo this: printf %s '${offsets.trim()}' | sluice connector set-offsets sink - --connect ${worker.url}`,
    )
    expect((await worker.call('GET /connectors/sink/offsets')).body.offsets).toEqual([])
    await change(
      'set-offsets',
      'sink',
      '--execute',
      write('offsets.json', offsets.replace('"kafka_offset":2', '"kafka_offset":1')),
    )
    await change('resume', 'sink')
    await eventually(() => readFileSync(out, 'utf8') === 'a\nb\nb\n')
    await change('delete', 'sink', '--execute')
    expect(await connector('status', 'sink')).toMatchObject({
      code: 3,
      errors: 'sluice: Connector sink not found\n',
    })
  })

  it('mirror with the rights that the docs list, and copy all ACLs', async () => {
    await using source = clientOf(east)
    await using target = clientOf(west)
    const grant = (user: string, operation: string, resourceType: string, name = 'kafka-cluster') => ({
      principal: `User:${user}`,
      operation,
      resourceType,
      resourceName: name.replace(/\*$/, ''),
      patternType: name.endsWith('*') ? 'prefixed' : 'literal',
    })
    await source.admin.createAcls([
      grant('reader', 'READ', 'topic', 'orders'),
      grant('reader', 'DESCRIBE_CONFIGS', 'topic', 'orders'),
      grant('reader', 'DESCRIBE', 'group', 'billing'),
      grant('reader', 'DESCRIBE', 'cluster'),
    ])
    await target.admin.createAcls([
      ...['topic', 'group', 'transactionalId'].map((type) =>
        grant('writer', 'ALL', type, `${MIRROR_STATE}*`),
      ),
      grant('writer', 'ALL', 'transactionalId', `connect-cluster-${MIRROR_STATE}*`),
      grant('writer', 'ALL', 'topic', 'orders'),
      grant('writer', 'READ', 'group', 'billing'),
      grant('writer', 'ALTER', 'cluster'),
    ])
    await source.admin.alterGroupOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
    const lines = [
      ['east', east, 'reader'],
      ['west', west, 'writer'],
    ].flatMap(([alias, cluster, user]) =>
      Object.entries({ 'bootstrap.servers': cluster.bootstrap, ...propertiesOf(cluster, user) }).map(
        ([name, value]) => `${alias}.${name}=${value}`,
      ),
    )
    const flow = [
      'clusters=east,west',
      'east->west.enabled=true',
      'replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy',
      'sync.group.offsets.enabled=true',
      'sync.group.offsets.interval.seconds=1',
    ]
    const words = [write('mm2.properties', [...flow, ...lines].join('\n')), '--acls', 'all']
    await using mirror = spawnSluice(['mirror', ...words, '--listen', '127.0.0.1:0'])
    await mirror.line(/^listening on/)
    const { code, output } = await run('mirror', 'status', ...words, '--wait', '30s', '--quiet-for', '0s')
    expect([code, output]).toEqual([
      0,
      expect.stringMatching(/orders +orders +1 +0.*billing +- +exact.*east->west: it is safe to cut over/s),
    ])
    expect(await target.admin.describeAcls({ principal: 'User:worker' })).toHaveLength(3)
    mirror.child.kill('SIGTERM')
    expect(await mirror.exited).toMatchObject({
      code: 0,
      stderr: expect.not.stringMatching(/-secret|"level":[456]0/),
    })
  })
})
