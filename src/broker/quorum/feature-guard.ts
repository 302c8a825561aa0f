/**
 * Keeps this node out of a cluster whose feature levels it does not support, and apart from peers that are too old.
 *
 * The checks of the levels start once this node has caught up. An older image may have a level that was lowered since.
 */
import { unsupportedLevelProblem } from '../../coordination/metadata/feature-support.ts'
import { type FeatureRange, OLDEST_PEER_RELEASE } from '../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { IncompatibleCluster } from './errors.ts'
import type { Hello, PeerGate } from './transport/peer-frames.ts'

/** The guard's view of its own node. */
export interface FeatureGuardHost {
  /** Both the stored and the configured voters. */
  voterIds(): readonly number[]
  leave(reason: IncompatibleCluster): void
}

/** Compares the major and minor numbers. A patch release changes nothing between nodes. An empty number is lower than any other. */
function compareReleases(a: string, b: string): number {
  const [majorA = 0, minorA = 0] = a.split('.').map(Number)
  const [majorB = 0, minorB = 0] = b.split('.').map(Number)
  return majorA - majorB || minorA - minorB
}

export class FeatureGuard {
  readonly #supported: readonly FeatureRange[]
  readonly #host: FeatureGuardHost
  /** The dialled peers whose last Hello was too old. Any process may connect to the listener, so only these can stop this node. */
  readonly #oldPeerIds = new Set<number>()
  #checked: MetadataImage | null = null

  constructor(supported: readonly FeatureRange[], host: FeatureGuardHost) {
    this.#supported = supported
    this.#host = host
  }

  get hasStarted(): boolean {
    return this.#checked !== null
  }

  /** Makes this node leave the quorum, and returns false, if it cannot run on the image's levels. */
  check(image: MetadataImage): boolean {
    const isChecked = image.features === this.#checked?.features && image.brokers === this.#checked.brokers
    const problem = isChecked ? null : unsupportedLevelProblem(image, this.#supported)
    if (problem === null) this.#checked = image
    else this.#host.leave(new IncompatibleCluster(problem))
    return problem === null
  }

  /** Extends a gate to refuse the peers that are too old. */
  around(gate: PeerGate): PeerGate {
    return {
      get claim() {
        return gate.claim
      },
      admits: (message, claim) => gate.admits(message, claim),
      review: (hello, claim, isDialled) =>
        this.#reviewRelease(hello, isDialled) ?? gate.review(hello, claim, isDialled),
    }
  }

  /** A minority of old voters is only refused, so that a forgotten node cannot stop a cluster that has been upgraded. */
  #reviewRelease({ sender, versions }: Hello, isDialled: boolean): string | null {
    if (versions !== undefined && compareReleases(versions.release, OLDEST_PEER_RELEASE) >= 0) {
      this.#oldPeerIds.delete(sender.id)
      return null
    }

    if (isDialled) {
      this.#oldPeerIds.add(sender.id)
      this.#leaveWithoutMajority()
    }
    return `node ${sender.id} runs a release before ${OLDEST_PEER_RELEASE}; stop it, and start it with this version`
  }

  #leaveWithoutMajority(): void {
    const voterIds = this.#host.voterIds()
    const oldIds = voterIds.filter((id) => this.#oldPeerIds.has(id))
    if (oldIds.length === 0 || oldIds.length * 2 < voterIds.length) return

    const subject = oldIds.length === 1 ? `Voter ${oldIds[0]} runs` : `Voters ${oldIds.join(', ')} run`
    const problem = [
      `${subject} a release before ${OLDEST_PEER_RELEASE}, which cannot share a cluster with this version of Sluice. No data was changed.`,
      'Stop all nodes, and then start all with this version.',
      `To avoid that downtime, first upgrade every node to ${OLDEST_PEER_RELEASE}.`,
    ]
    this.#host.leave(new IncompatibleCluster(problem.join(' ')))
  }
}
