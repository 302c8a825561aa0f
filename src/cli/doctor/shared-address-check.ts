/** Dials each shared address that the brokers advertise, as a client would. */
import { Cluster, type ClusterOptions } from '../../client/internal.ts'
import type { CheckNodeResponse, Findings } from '../../protocol/extensions/check-node.ts'
import { describeError } from '../context.ts'

const TIMEOUT_MS = 3_000

/** It does not log in: the listener may take other logins than the operator's, and a wrong address must not receive a password. */
export async function checkSharedAddresses(
  findings: Findings,
  cluster: Cluster,
  { ssl }: Pick<ClusterOptions, 'ssl'>,
  advertised: CheckNodeResponse['sharedAddresses'],
): Promise<void> {
  const distinct = new Map(advertised.map(({ address, usesTls }) => [address, usesTls]))
  const checks = [...distinct].map(async ([address, usesTls]) => {
    const timeouts = { connectTimeoutMs: TIMEOUT_MS, requestTimeoutMs: TIMEOUT_MS }
    const outside = new Cluster(cluster.world, {
      bootstrap: [address],
      ssl: usesTls && (ssl || true),
      ...timeouts,
    })
    try {
      const inside = await cluster.connection(null)
      // Health has reported why not.
      if (!inside.offersSharedAddress) return
      const connection = await outside.connection(null)
      const isOwn = connection.leadsToClusterOf(inside)
      if (!isOwn || !connection.isShared)
        findings.error(
          'shared-address',
          `The shared address ${address} leads to ${isOwn ? "a node's own listener" : 'another cluster'}.`,
          "Point the load balancer at each node's shared listener. See docs/operate/connecting.md.",
        )
    } catch (error) {
      findings.warning(
        'shared-address',
        `The shared address ${address} does not work from here: ${describeError(error)}`,
        'Check the load balancer, or run this where the clients run. See docs/operate/connecting.md.',
      )
    } finally {
      await outside.close()
    }
  })
  await Promise.all(checks)
}
