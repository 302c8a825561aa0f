/** The registry's API, through an instance that forwards its writes, on a cluster with TLS and SASL. */
import { afterAll, beforeAll } from 'vitest'
import { startCluster } from '../../../src/embedded/testing.ts'
import { startRegistry } from '../../../src/services/registry/registry.ts'
import { serviceContext } from '../support.ts'
import { describeRegistryApi } from './api-suite.ts'

let cluster = null
let follower = null

beforeAll(async () => {
  cluster = await startCluster({ registry: true, tls: true, users: {}, acls: [] })
  follower = await startRegistry(serviceContext(cluster, { 'leader.eligibility': false }))
})

afterAll(async () => {
  await follower.close()
  await cluster.close()
})

describeRegistryApi(() => follower.url)
