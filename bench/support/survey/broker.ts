/** The survey's rows of the broker and the client library. */
import { writeFileSync } from 'node:fs'
import { Client } from 'sluice/client'
import { createAuthority, issueCertificate } from '../../../src/security/tls/certificates.ts'
import { BrokerCluster } from '../../../test/cluster/support/broker-cluster.ts'
import { PASSWORD, startS3 } from '../../../test/integration/connectors/servers.ts'
import { type Case, fill, type Lab, read, recordOf, timed, times } from './lab.ts'

async function timeRoundTrip(lab: Lab, client: Client, size: number, configs = {}): Promise<number> {
  const name = lab.newName()
  await client.admin.createTopics([{ name, partitions: 3, configs }])
  return await timed(async () => {
    await fill(client, name, size)
    await read(client, [name], size)
  })
}

const roundTrip = (
  name: string,
  baseline: string,
  clientOf: (lab: Lab) => Promise<Client>,
  configs = {},
): Case => ({
  name,
  baseline,
  size: 20_000,
  async prepare(lab, size) {
    const client = await lab.once('client', () => clientOf(lab))
    return {
      run: () => timeRoundTrip(lab, client, size, configs),
      baseline: () => timeRoundTrip(lab, lab.client, size),
    }
  },
})

async function tlsClient(lab: Lab): Promise<Client> {
  const nowMs = Date.now()
  const authority = createAuthority({ name: 'survey', nowMs })
  const { key, certificate } = issueCertificate(authority, { name: 'node', hosts: ['127.0.0.1'], nowMs })
  const [keystore, truststore] = [lab.newPath(), lab.newPath()]
  writeFileSync(keystore, key + certificate)
  writeFileSync(truststore, authority.certificate)
  const settings = {
    'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:PLAINTEXT',
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': keystore,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': truststore,
  }
  return (await lab.broker(settings, { ssl: { ca: authority.certificate } })).client
}

async function clusterClient(lab: Lab): Promise<Client> {
  const { bootstrap } = lab.cleanup.adopt(await BrokerCluster.start(), (cluster) => cluster.close())
  return lab.cleanup.use(new Client({ bootstrap }))
}

async function timeJobs(lab: Lab, size: number, jobsPerSend: number): Promise<number> {
  const topic = await lab.topic(0, 1)
  await using producer = lab.client.producer()
  for (let sent = 0; sent < size; sent += jobsPerSend)
    await producer.send(topic, times(jobsPerSend, recordOf))
  const stop = new AbortController()
  const done = Promise.withResolvers<number>()
  const startMs = performance.now()
  let left = size
  const working = lab.client.work({ groupId: topic, topics: [topic], signal: stop.signal }, () => {
    if (--left === 0) done.resolve(performance.now() - startMs)
  })
  const ms = await Promise.race([done.promise, working])
  stop.abort()
  await working
  return ms
}

async function brokerWithBucket(lab: Lab) {
  Object.assign(process.env, { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD })
  const s3 = lab.cleanup.adopt(await startS3(), (server) => server.close())
  const keyFile = lab.newPath()
  writeFileSync(keyFile, Buffer.alloc(32, 1).toString('base64'))
  return await lab.broker({
    'object.store.url': 's3://lake/survey',
    'object.store.endpoint': s3.url,
    'backup.key.file': keyFile,
    'backup.enable': 'true',
  })
}

export const brokerCases: Case[] = [
  roundTrip('Broker: write and read over TLS', 'Without TLS', tlsClient),
  roundTrip('Broker: write and read on three nodes', 'On one', clusterClient),
  roundTrip('Broker: write and read delayed records', 'Without a delay', async (lab) => lab.client, {
    'delivery.delay.ms': 1,
  }),
  {
    name: 'Client: work on jobs that were sent in one call',
    baseline: 'Sent in calls of 100',
    size: 1_000,
    prepare: async (lab, size) => ({
      run: () => timeJobs(lab, size, size),
      baseline: () => timeJobs(lab, size, 100),
    }),
  },
  {
    name: 'Broker: back up new records to S3',
    baseline: 'Producing them with the CLI',
    size: 10_000,
    async prepare(lab, size) {
      const { bootstrap, client } = await lab.once('bucket', () => brokerWithBucket(lab))
      const name = lab.newName()
      await client.admin.createTopics([{ name, partitions: 10 }])
      return {
        // The baseline runs first in each round, and so writes the records of this backup.
        baseline: () => timed(() => lab.cli(`perf produce ${name} -n ${size}`, bootstrap)),
        run: () => timed(() => lab.cli('backup create', bootstrap)),
      }
    },
  },
]
