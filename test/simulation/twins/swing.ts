/** Usage that keeps rising by up to `mi` and falling back. */
export type Swing = { readonly mi: number; readonly seconds: number } & (
  | /** It falls at once like a collected heap, or as slowly as it rose. A cycle takes `seconds`. */
  { readonly shape: 'sawtooth' | 'triangle' }
  /** Every `stepSeconds` it moves on to its next point, which takes `seconds`. */
  | { readonly shape: 'recorded'; readonly stepSeconds: number; readonly pointsMi: readonly number[] }
);

/** What the swing adds to a container that has run for that long. */
export function swungMiAt(swing: Swing, seconds: number): number {
  if (swing.shape !== 'recorded') {
    const phase = (seconds / swing.seconds) % 1;
    return swing.mi * (swing.shape === 'sawtooth' ? phase : 1 - Math.abs(2 * phase - 1));
  }
  const { pointsMi, stepSeconds } = swing;
  const step = Math.floor(seconds / stepSeconds);
  const share = Math.min(1, (seconds - step * stepSeconds) / swing.seconds);
  return (pointsMi[step] ?? pointsMi.at(-1) ?? 0) + changeMi(pointsMi, step) * share;
}

/** How fast it rises at most, at that time or soon after. */
export function swingMiPerSecondAt(swing: Swing, seconds: number): number {
  if (swing.shape !== 'recorded') return (swing.mi / swing.seconds) * (swing.shape === 'triangle' ? 2 : 1);
  const step = Math.floor(seconds / swing.stepSeconds);
  return Math.max(0, changeMi(swing.pointsMi, step), changeMi(swing.pointsMi, step + 1)) / swing.seconds;
}

function changeMi(pointsMi: readonly number[], step: number): number {
  const fromMi = pointsMi[step] ?? 0;
  return (pointsMi[step + 1] ?? fromMi) - fromMi;
}
