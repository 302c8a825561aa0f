/** The sizes of partitions on their leaders' disks and in tiered storage. */
import { ClientError, type LogDir } from '../../client/index.ts'
import { Admin, type Cluster, ONCE, partitionName } from '../../client/internal.ts'
import { type CliContext, describeError } from '../context.ts'
import { warn } from '../output.ts'

export const SIZE_COLUMNS = ['localBytes', 'remoteBytes'] as const

/** Null where the leader reported nothing. */
export type Sizes = Readonly<Record<(typeof SIZE_COLUMNS)[number], number | null>>

interface LedPartition {
  readonly partitionIndex: number
  readonly leaderId: number
}

/** Sizes need DESCRIBE on the cluster, and a command must not fail for lack of them. */
async function fetchDirectories({ terminal }: CliContext, admin: Admin, brokerId: number): Promise<LogDir[]> {
  try {
    return await admin.describeLogDirs([brokerId], ONCE)
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    warn(terminal, `broker ${brokerId} did not report the sizes of its partitions: ${describeError(error)}`)
    return []
  }
}

/** Returns a function that sums the sizes of some of `partitions`. */
export async function fetchSizes(
  context: CliContext,
  cluster: Cluster,
  partitions: readonly LedPartition[],
): Promise<(topic: string, partitions: readonly LedPartition[]) => Sizes> {
  const admin = new Admin(cluster)
  const leaderIds = [...new Set(partitions.map(({ leaderId }) => leaderId))].filter((id) => id >= 0)
  const directories = await Promise.all(leaderIds.map((id) => fetchDirectories(context, admin, id)))
  const replicas = new Map(
    directories
      .flat()
      .flatMap(({ brokerId, replicas }) =>
        replicas
          .filter(({ isFuture }) => !isFuture)
          .map((replica) => [`${brokerId}/${partitionName(replica)}`, replica] as const),
      ),
  )

  return (topic, wanted) => {
    const found = wanted.flatMap(
      ({ partitionIndex: partition, leaderId }) =>
        replicas.get(`${leaderId}/${partitionName({ topic, partition })}`) ?? [],
    )
    if (found.length < wanted.length) return { localBytes: null, remoteBytes: null }
    const tiered = found.flatMap(({ remoteBytes }) => remoteBytes ?? [])
    return {
      localBytes: found.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
      remoteBytes: tiered.length === 0 ? null : tiered.reduce((sum, bytes) => sum + bytes),
    }
  }
}
