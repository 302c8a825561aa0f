/** Keeps a restored node from expiring the records that the source of its restore point would have kept. */
import { decideKeepRetention, hasSavedRetention } from '../../../coordination/backup/saved-retention.ts'
import type { NodeFacts } from '../../../coordination/metadata/config-layers.ts'
import type { Log } from '../../../runtime/log.ts'
import type { ClusterQuorum } from '../../quorum/metadata-quorum.ts'

/** Call before retention starts. At its first start, a restored node is the only voter, and so the controller. */
export async function keepSavedRetention(quorum: ClusterQuorum, node: NodeFacts, log: Log): Promise<void> {
  if (!quorum.isActive || !hasSavedRetention(quorum.image)) return
  const kept = await quorum.submit((image) => decideKeepRetention(image, node))
  if (kept.length > 0)
    log.warn(
      `The restored topics keep the defaults of the backup's cluster as their own configs, because this node's would remove more: ${kept.join(', ')}`,
    )
}
