/**
 * Keeps nodes out of the quorum that do not support the finalized feature levels.
 *
 * The checks start once this node has caught up. An older image may have a level that was lowered since.
 */
import {
  areLevelsInUse,
  finalizedLevels,
  supportsLevel,
  unsupportedLevelProblem,
} from '../../coordination/metadata/feature-support.ts'
import type { FeatureRange } from '../../coordination/metadata/features.ts'
import type { MetadataImage } from '../../coordination/metadata/image/image.ts'
import { UnsupportedFeatureLevel } from './errors.ts'
import type { PeerGate } from './transport/peer-frames.ts'
import { FIRST_RELEASE_VERSIONS } from './transport/peer-versions.ts'

export class FeatureGuard {
  readonly #supported: readonly FeatureRange[]
  readonly #leave: (reason: UnsupportedFeatureLevel) => void
  #checked: MetadataImage | null = null
  /** Why a node of Sluice 0.1.0 must be disconnected, or null. */
  #firstReleaseProblem: string | null = null

  constructor(supported: readonly FeatureRange[], leave: (reason: UnsupportedFeatureLevel) => void) {
    this.#supported = supported
    this.#leave = leave
  }

  get hasStarted(): boolean {
    return this.#checked !== null
  }

  /** Makes this node leave the quorum, and returns false, if it does not support the image's levels. */
  check(image: MetadataImage): boolean {
    if (image.features === this.#checked?.features && image.brokers === this.#checked.brokers) return true
    const problem = unsupportedLevelProblem(image, this.#supported)
    if (problem !== null) {
      this.#leave(new UnsupportedFeatureLevel(problem))
      return false
    }
    this.#checked = image
    const tooNew = finalizedLevels(image).find(
      (level) => !supportsLevel(FIRST_RELEASE_VERSIONS.features, level),
    )
    this.#firstReleaseProblem =
      tooNew === undefined || !areLevelsInUse(image)
        ? null
        : `it runs Sluice 0.1.0, which does not support the finalized level ${tooNew.level} of ${tooNew.name}; upgrade it`
    return true
  }

  /**
   * Extends a gate to refuse Sluice 0.1.0, which would lower the levels if it became the controller. Later
   * versions are admitted, so that they read the levels and stop with an explanation.
   */
  around(gate: PeerGate): PeerGate {
    return {
      get claim() {
        return gate.claim
      },
      admits: (message, claim) => gate.admits(message, claim),
      review: (hello, claim, isDialled) =>
        gate.review(hello, claim, isDialled) ??
        (hello.versions === undefined ? this.#firstReleaseProblem : null),
    }
  }
}
