/** A user-defined function. A server loads it from `ksql.extension.dir`, and a test from `--extension-dir`. */
export default {
  name: 'MASK_CARD',
  description: 'Hides all digits of a card number but the last four.',
  signature: '(card STRING) STRING',
  run: (card) => `****${card.replace(/\D/g, '').slice(-4)}`,
}
