/** The ACL matrix at a shared address, through a node that is neither leader, coordinator nor controller. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { writeNamedNode } from '../../../../src/protocol/extensions/handshake-tags.ts'
import { BrokerCluster } from '../../../cluster/support/broker-cluster.ts'
import { freePort } from '../../../cluster/support/free-port.ts'
import { Matrix, rows, titleOf } from './matrix.ts'
import { AUTHORIZING } from './support.ts'

/** Its connection is closed, whatever the rights. */
const REFUSED = 'Fetch by a follower'
const NAMED = {
  clientSoftwareName: 'sluice',
  clientSoftwareVersion: '1',
  _unknownTaggedFields: writeNamedNode(1),
}

describe.each([
  ['a stock client', undefined, 50],
  ['a client that names the other node', NAMED, 70],
])('%s', (_, handshake, rowsMin) => {
  let cluster: BrokerCluster
  let matrix: Matrix
  beforeAll(async () => {
    const [sharedPort, ...peerPorts] = await Promise.all([0, 1, 2].map(freePort))
    const address = `127.0.0.1:${sharedPort}`
    cluster = await BrokerCluster.start({
      nodes: 2,
      roles: [undefined, 'broker'],
      settings: {
        ...AUTHORIZING,
        'listener.security.protocol.map':
          'PLAINTEXT:SASL_PLAINTEXT,SHARED:SASL_PLAINTEXT,PEERS:PLAINTEXT,CONTROLLER:PLAINTEXT',
        'listener.name.shared.plain.sasl.jaas.config':
          AUTHORIZING['listener.name.plaintext.plain.sasl.jaas.config'],
        'inter.broker.listener.name': 'PEERS',
        // The nodes are super users, so a request that lost its client's identity would be allowed.
        'super.users': 'User:admin;User:ANONYMOUS',
        'default.replication.factor': '1',
        'offsets.topic.replication.factor': '1',
        'transaction.state.log.replication.factor': '1',
        'transaction.state.log.min.isr': '1',
      },
      settingsOf: (node) => (node === 2 ? { 'cordoned.log.dirs': '*', 'shared.address': address } : {}),
      argumentsOf: (node) => [
        ...['--listen', `PEERS://127.0.0.1:${peerPorts[node - 1]}`],
        ...(node === 2 ? ['--listen', `SHARED://${address}`] : []),
      ],
    })
    matrix = await Matrix.open(`127.0.0.1:${cluster.portOf(1)}`, { address, handshake })
  }, 60_000)
  afterAll(async () => {
    matrix?.close()
    await cluster.close()
  })

  it('has the same outcomes for every API that is offered', async () => {
    const offered = rows.filter((row) => matrix.versionsOf(row).length > 0 && titleOf(row) !== REFUSED)
    const wrong = []
    for (const row of offered)
      for (const { version, situation, actual, expected } of await matrix.run(row))
        if (actual !== expected)
          wrong.push(`${titleOf(row)} v${version}, ${situation}: ${actual}, not ${expected}`)
    expect(wrong).toEqual([])
    expect(offered.length).toBeGreaterThan(rowsMin)
  }, 240_000)
})
