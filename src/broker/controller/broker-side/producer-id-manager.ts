/**
 * Allocates producer ids from blocks that the controller commits (KIP-730). A restart discards the rest of
 * the block, so no id is issued twice.
 */

import type { MetadataQuorum } from '../../quorum/metadata-quorum.ts'
import { allocateProducerIdsCommand } from '../commands/broker-lifecycle-commands.ts'
import type { Controller } from '../controller.ts'

export type ProducerIdOutcome = { readonly producerId: bigint } | { readonly errorCode: number }

export class ProducerIdManager {
  readonly #brokerId: number
  readonly #controller: Pick<Controller, 'call'>
  readonly #quorum: Pick<MetadataQuorum, 'image'>
  #next = 0n
  #end = 0n
  #refill: Promise<number> | null = null

  constructor(brokerId: number, controller: Pick<Controller, 'call'>, quorum: Pick<MetadataQuorum, 'image'>) {
    this.#brokerId = brokerId
    this.#controller = controller
    this.#quorum = quorum
  }

  async next(): Promise<ProducerIdOutcome> {
    while (this.#next === this.#end) {
      this.#refill ??= this.#fetchBlock().finally(() => {
        this.#refill = null
      })
      const code = await this.#refill
      if (code !== 0) return { errorCode: code }
    }
    return { producerId: this.#next++ }
  }

  async #fetchBlock(): Promise<number> {
    const reply = await this.#controller.call(allocateProducerIdsCommand, 0, {
      brokerId: this.#brokerId,
      brokerEpoch: this.#quorum.image.brokers.get(this.#brokerId)?.epoch ?? -1n,
    })
    if (reply.errorCode !== 0) return reply.errorCode
    this.#next = reply.producerIdStart
    this.#end = reply.producerIdStart + BigInt(reply.producerIdLen)
    return 0
  }
}
