/** Interceptors see every decoded request and its response, and can reject the one or change the other. */

import { expect, it } from 'vitest'
import { Listeners } from '../../../src/broker/network/listeners.ts'
import type { Handler } from '../../../src/broker/requests/call.ts'
import { Dispatcher } from '../../../src/broker/requests/dispatcher.ts'
import type { RequestInterceptor } from '../../../src/broker/requests/interceptor.ts'
import { errorCode } from '../../../src/protocol/errors.ts'
import { encodeRequest, encodeResponse } from '../../../src/protocol/header.ts'
import { heartbeat } from '../../../src/protocol/messages/heartbeat.ts'
import type { Api } from '../../../src/protocol/schema/message.ts'
import { silentLog } from '../../../src/runtime/log.ts'
import { MetricsRegistry } from '../../../src/runtime/metrics/metrics.ts'
import type { Connection } from '../../../src/runtime/network.ts'
import { TestClock } from '../../storage/support/world.ts'
import { FakeSocket } from '../network/support/fake-socket.ts'
import { metricLines } from '../support/metric-values.ts'

const REQUEST = Buffer.concat(
  encodeRequest(heartbeat, 3, 7, 'app', { groupId: 'g', generationId: 1, memberId: 'm' }),
)

function response(throttleTimeMs: number, code: number): string {
  return Buffer.concat(encodeResponse(heartbeat, 3, 7, { throttleTimeMs, errorCode: code })).toString()
}

/** Sends one Heartbeat to a dispatcher that has these interceptors. */
async function sendThrough(...interceptors: RequestInterceptor[]) {
  const socket = new FakeSocket()
  const clock = new TestClock()
  const metrics = new MetricsRegistry()
  let handled = 0
  const handler: Handler<unknown> = {
    api: heartbeat as unknown as Api,
    versions: heartbeat.versions,
    advertised: heartbeat.versions,
    handle(_request, call) {
      handled++
      call.reply({ throttleTimeMs: 0, errorCode: 0 })
    },
  }
  const listen = async (host: string, port: number, accept: (connection: Connection) => void) => {
    accept(socket)
    return { host, port, close: async () => {} }
  }
  const world = { clock, log: silentLog, network: { listen } }
  const connectionLimits = {
    connectionsMax: () => 1,
    connectionsPerAddressMax: () => 1,
    isForBrokers: () => false,
    idleMsMax: () => -1,
    frameSizeBytesMax: () => 1_000,
  }
  const listeners = new Listeners(
    world,
    metrics,
    connectionLimits,
    new Dispatcher({ world, metrics }, [handler], interceptors),
  )
  await listeners.open([{ name: 'EXTERNAL', host: 'localhost', port: 1 }])
  listeners.admit()
  socket.feed(REQUEST)
  clock.advance(0)
  return { socket, handled, metrics: metricLines(metrics) }
}

it('receives the decoded request and its context', async () => {
  const seen: unknown[] = []
  const { socket } = await sendThrough({
    onRequest(
      request,
      { api, apiVersion, clientId, listenerName, clientAddress, principal, requestSizeBytes },
    ) {
      seen.push(
        request,
        api.name,
        apiVersion,
        clientId,
        listenerName,
        clientAddress,
        principal,
        requestSizeBytes,
      )
      return true
    },
  })
  expect(seen).toMatchObject([
    { groupId: 'g' },
    'Heartbeat',
    3,
    'app',
    'EXTERNAL',
    '127.0.0.1',
    'User:ANONYMOUS',
    REQUEST.length - 4,
  ])
  expect(socket.writes).toEqual([response(0, 0)])
})

it('rejects a request before later interceptors and the handler, and the metrics still count it', async () => {
  const { socket, handled, metrics } = await sendThrough(
    {
      onRequest(_request, call) {
        call.reply({ throttleTimeMs: 0, errorCode: errorCode.GROUP_AUTHORIZATION_FAILED })
        return false
      },
    },
    { onRequest: () => expect.unreachable() },
  )
  expect([handled, socket.destroyed]).toEqual([0, false])
  expect(socket.writes).toEqual([response(0, errorCode.GROUP_AUTHORIZATION_FAILED)])
  expect(metrics).toContain('kafka_network_requests_total{request="Heartbeat"} 1')
  expect(metrics).toContain('kafka_network_request_time_ms_count{request="Heartbeat"} 1')
})

it('sets the throttle time of a response', async () => {
  const { socket } = await sendThrough({
    onResponse: (body) => ({ ...(body as object), throttleTimeMs: 50 }),
  })
  expect(socket.writes).toEqual([response(50, 0)])
})

it('closes the connection without running the handler when it throws', async () => {
  const { socket, handled } = await sendThrough({
    onRequest() {
      throw new Error('bug')
    },
  })
  expect([handled, socket.destroyed, socket.writes]).toEqual([0, true, []])
})
