/** Validates the records of an append, with the schema check if their topic asks for one. */
import { errorCode } from '../../protocol/errors.ts'
import { appendFailure } from '../../storage/log/append/append-outcome.ts'
import type { Validation } from '../../storage/log/append/append-validation.ts'
import type { RecordCheck } from '../../storage/log/append/record-validator.ts'
import { type FollowerServices, RegistryFollower } from './registry-follower.ts'
import { SchemaCheck } from './schema-check.ts'

export class SchemaValidation {
  readonly #services: () => FollowerServices
  readonly #follower: RegistryFollower

  constructor(services: () => FollowerServices) {
    this.#services = services
    this.#follower = new RegistryFollower(services)
  }

  /** Returns null if `validate` does, or if the verdict needs newer ids. Then use `validate`. */
  tryValidate(topic: string, validate: (check?: RecordCheck) => Validation | null): Validation | null {
    const check = this.#checkFor(topic)
    const validation = validate(check)
    return check?.hasUnknownId ? null : validation
  }

  /** Rejects an id only after it has caught up with the registry. If it cannot, the error is retriable. */
  async validate(topic: string, validate: (check?: RecordCheck) => Promise<Validation>): Promise<Validation> {
    const check = this.#checkFor(topic)
    const validation = await validate(check)
    if (!check?.hasUnknownId) return validation

    const problem = await this.#follower.catchUp()
    if (problem === null) return await validate(this.#checkFor(topic))
    // Every producer retries on this code, and does so without refreshing its metadata.
    return appendFailure(errorCode.NOT_ENOUGH_REPLICAS, `The broker cannot look up the schema id: ${problem}`)
  }

  #checkFor(topic: string): SchemaCheck | undefined {
    const scopes = this.#services().settings.schemaScopes(topic)
    return scopes === null ? undefined : new SchemaCheck(scopes, this.#follower.ids)
  }
}
