/** The HTTP checks in states that a real cluster passes too quickly to observe. */
import { expect, it } from 'vitest'
import { serveObservability } from '../../../src/broker/node/observability.ts'

it('keeps a voter with a new disk serving, but not in sync, until it can vote', async () => {
  const self = { nodeId: 1, isUp: true, isRejoining: true, outOfSyncCount: 0, restartObstacle: null }
  let get = null
  const network = {
    serveHttp: async (_host, _port, handle) => {
      get = handle
    },
  }
  const health = { report: () => ({ quorumProblem: null, nodes: [self] }) }
  await serveObservability({ host: 'node-1', port: 9644 }, { nodeId: 1, world: { network } }, () => health)

  expect(get('/health/serving').status).toBe(200)
  expect(get('/health/in-sync')).toMatchObject({ status: 503, body: 'cannot vote yet with its new disk\n' })
  self.isRejoining = false
  expect(get('/health/in-sync').status).toBe(200)
})
