import type { OverviewLimit, OverviewTier } from '#agent/model/overview.ts';
import { counted } from '#agent/text/human.ts';
import { type Child, h, key, layer, show } from './dom.ts';
import { bytes } from './format.ts';

/** kubepods and the QoS classes in it, on one scale: protection inside usage inside the limits. */
export function showTiers(tiers: readonly OverviewTier[]): void {
  if (tiers.length === 0) {
    show('tiers', h('p.note', 'There is no cgroup tree to read them from.'));
    return;
  }
  const scale = Math.max(
    ...tiers
      .flatMap((tier) => [tier.currentBytes, tier.minBytes, tier.lowBytes, tier.highBytes, tier.maxBytes])
      .filter((amount) => typeof amount === 'number'),
  );
  show(
    'tiers',
    ...tiers.map((tier) => tierBar(tier, scale)),
    h(
      'p.legend',
      key('current', 'usage with all page cache'),
      key('min', 'min: never reclaimed'),
      key('low', 'low: reclaimed last'),
      key('min.configured', 'set, but not effective'),
      key('high', 'high'),
      key('max', 'max'),
    ),
  );
}

function tierBar(tier: OverviewTier, scale: number): HTMLElement {
  const part = (kind: string, amount: OverviewLimit): Child =>
    typeof amount === 'number' && amount > 0 && layer(kind, amount, scale);
  const figures = [
    `${bytes(tier.currentBytes)} with cache`,
    protection('min', tier.minBytes, tier.effectiveMinBytes),
    protection('low', tier.lowBytes, tier.effectiveLowBytes),
    ...ceiling('high', tier.highBytes),
    ...ceiling('max', tier.maxBytes),
  ];
  const pods = `${counted(BigInt(tier.pods), 'pod', 'pods')}, ${bytes(tier.requestBytes)} requested`;
  return h(
    'div.tier',
    h('p', h('strong', tier.tier === 'kubepods' ? 'All pods' : tier.tier), h('span.note', pods)),
    h(
      'div',
      h(
        'div.bar',
        part('current', tier.currentBytes),
        part('max', tier.maxBytes),
        part('high', tier.highBytes),
        part('low.configured', tier.lowBytes === 'max' ? scale : tier.lowBytes),
        part('low', tier.effectiveLowBytes),
        part('min.configured', tier.minBytes === 'max' ? scale : tier.minBytes),
        part('min', tier.effectiveMinBytes),
      ),
      h('p.note', h('strong', `usage ${bytes(tier.workingSetBytes ?? null)}`), ` · ${figures.join(' · ')}`),
    ),
  );
}

function protection(name: string, configured: OverviewLimit, effective: number | null): string {
  const text = `${name} ${bytes(configured)}`;
  if (effective === null || bytes(effective) === bytes(configured)) return text;
  // With memory_recursiveprot, a parent's unclaimed protection is shared out.
  const isInherited = typeof configured === 'number' && effective > configured;
  return `${text} (${bytes(effective)} ${isInherited ? 'through its parent' : 'effective'})`;
}

function ceiling(name: string, limit: OverviewLimit): readonly string[] {
  if (limit === null) return [];
  return [limit === 'max' ? `no ${name}` : `${name} ${bytes(limit)}`];
}
