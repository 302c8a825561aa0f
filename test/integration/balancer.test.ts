/** Runs HAProxy with the config that `sluice init` writes, before one stand-in for a node and one for DNS. */
import { createSocket } from 'node:dgram'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { balancerConfig } from '../../src/cli/deploy/balancer.ts'
import { freePort } from '../cluster/support/free-port.ts'
import { hasPrerequisite } from '../support/prerequisites.ts'
import { launch, tryExecuteSync } from '../support/processes.ts'
import { testDirectory } from '../support/test-directory.ts'
import { eventually } from '../support/wait.ts'

const hasHaproxy = hasPrerequisite('HAProxy', tryExecuteSync(['sh', '-c', 'haproxy -v']).code === 0)

/** Resolves `late.invalid` to 127.0.0.1, and knows no other name. */
function dnsResponse(query: Buffer): Buffer {
  const questionEnd = query.indexOf(0, 12) + 5
  const isKnown = query.includes('late')
  const hasAnswer = isKnown && query.readUInt16BE(questionEnd - 4) === 1
  const header = [query[0], query[1], 0x81, isKnown ? 0x80 : 0x83, 0, 1, 0, Number(hasAnswer), 0, 0, 0, 0]
  const answer = hasAnswer ? 'c00c000100010000000100047f000001' : ''
  return Buffer.concat([Buffer.from(header), query.subarray(12, questionEnd), Buffer.from(answer, 'hex')])
}

async function startBalancer(resources: AsyncDisposableStack, hosts: string[], checkDelayMs = 0) {
  const [port, nodePort, dnsPort] = [await freePort(), await freePort(), await freePort()]
  // `freePort` keeps the UDP port on 127.0.0.1 as its reservation.
  const dns = resources.use(createSocket('udp4')).bind(dnsPort, '127.0.0.2')
  dns.on('message', (query, from) => dns.send(dnsResponse(query), from.port, from.address))
  const node = createServer(async ({ url }, response) => {
    if (url.startsWith('/health')) await sleep(checkDelayMs)
    response.end('served')
  })
  resources.use(node).listen(nodePort, '127.0.0.1')

  const nodes = hosts.map((host, index) => ({ id: index + 1, host, port: nodePort }))
  const config = balancerConfig({ host: 'kafka', port }, nodePort, nodes)
    .replace('parse-resolv-conf', `nameserver test 127.0.0.2:${dnsPort}\n  hold nx 1ms`)
    .replace('bind :', 'option log-health-checks\n  bind 127.0.0.1:')
  const file = `${testDirectory()}/haproxy.cfg`
  writeFileSync(file, config)
  // The system's resolver gives up at once, so that it finds only the names of /etc/hosts in time.
  const env = { ...process.env, RES_OPTIONS: 'attempts:0' }
  const haproxy = resources.use(launch(['haproxy', '-db', '-f', file], { env }))
  const request = () => fetch(`http://127.0.0.1:${port}`).then((response) => response.text(), String)
  return { haproxy, request }
}

describe.skipIf(!hasHaproxy)('the generated HAProxy config', () => {
  it('starts without a node whose name is gone, and keeps a busy node that DNS does not know', async () => {
    await using resources = new AsyncDisposableStack()
    const { haproxy, request } = await startBalancer(resources, ['localhost', 'gone.invalid'], 1_300)
    const [, outcome] = await haproxy.printed(/Health check for server kafka\/node-1 (\w+)/)
    await haproxy.printed(/node-1-dns is going DOWN for maintenance/)
    expect({ outcome, response: await request() }).toEqual({ outcome: 'succeeded', response: 'served' })
  })

  it('finds a node whose name did not resolve at its start', async () => {
    await using resources = new AsyncDisposableStack()
    const { request } = await startBalancer(resources, ['late.invalid'])
    expect(await eventually(async () => (await request()) === 'served')).toBe(true)
  })
})
