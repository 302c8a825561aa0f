/** `sluice SERVICE start` and `sluice start --with`, as processes. */
import { expect, it, onTestFinished } from 'vitest'
import { temporaryDirectory } from '../../../src/runtime/node/temporary-directory.ts'
import { avro } from '../registry/schemas.ts'
import { httpClient, spawnSluice } from '../support.ts'

const FREE_PORTS = { SCHEMA_REGISTRY_LISTENERS: '127.0.0.1:0', KAFKA_REST_LISTENERS: '127.0.0.1:0' }

function startWith(services: string, environment) {
  const directory = temporaryDirectory('sluice-with-')
  onTestFinished(directory.remove)
  return spawnSluice(
    ['start', '--listen', '127.0.0.1:0', '--data-dir', directory.path, '--with', services],
    environment,
  )
}

it('starts the services beside a broker, and stops them with it', async () => {
  await using sluice = startWith('registry,rest', FREE_PORTS)
  const [, address] = await sluice.line(/^registry listening on (.+)/)
  const call = httpClient(`http://${address}`)
  expect((await call('POST /subjects/a/versions', avro())).body.id).toBe(1)
  const [, proxy] = await sluice.line(/^rest listening on (.+)/)
  const batch = { value_schema_id: 1, records: [{ value: {} }] }
  const produced = await httpClient(`http://${proxy}`)('POST /topics/a', batch, {
    'content-type': 'application/vnd.kafka.avro.v2+json',
  })
  expect(produced.body.offsets).toMatchObject([{ offset: 0 }])
  sluice.child.kill('SIGTERM')
  const { code, errors } = await sluice.exited
  expect([code, errors.match(/"level":[456]0.*/g)]).toEqual([0, null])
  await expect(call('GET /')).rejects.toThrow()
})

it('fails if a service cannot start', async () => {
  await using sluice = startWith('registry', { SCHEMA_REGISTRY_LISTENERS: 'nonsense' })
  expect(await sluice.exited).toEqual({
    code: 1,
    errors: expect.stringMatching(/listeners: expected.*registry failed to start/s),
  })
})
