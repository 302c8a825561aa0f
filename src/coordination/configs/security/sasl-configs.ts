/** The SASL configs that Sluice applies. */
export const saslConfigs: Readonly<Record<string, string>> = {}
