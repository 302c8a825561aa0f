/** The quota configs that Sluice applies. */
export const quotaConfigs: Readonly<Record<string, string>> = {}
