"""Wrong answers for lab 21b, each with its misconception and the check that rejects it."""

from grading.authoring.answers import answer


@answer("21.5", misconception="resamples single days", rejected_by="forecast_coverage")
def forecast_downtime(days):
    rng = np.random.default_rng(0)
    months = rng.choice(days["downtime_minutes"], size=(500, 30)).sum(axis=1)
    low, high = np.quantile(months, [0.01, 0.99])
    return float(low), float(high)


@answer("21.5", misconception="trusts the nominal 90% without a backtest", rejected_by="forecast_coverage")
def forecast_downtime(days):
    weeks = days["downtime_minutes"].rolling(7).sum().dropna().clip(lower=0)
    rng = np.random.default_rng(0)
    months = rng.choice(weeks, size=(2000, 4)).sum(axis=1) * 30 / 28
    low, high = np.quantile(months, [0.05, 0.95])
    return float(low), float(high)


@answer("21.5", misconception="uses only the last 60 days", rejected_by="coverage_in_held_out_years")
def forecast_downtime(days):
    weeks = days["downtime_minutes"].tail(60).rolling(7).sum().dropna().clip(lower=0)
    rng = np.random.default_rng(0)
    months = rng.choice(weeks, size=(2000, 4)).sum(axis=1) * 30 / 28
    low, high = np.quantile(months, [0.01, 0.99])
    return float(low), float(high)


@answer("21.5", misconception="buys coverage with a very wide interval", rejected_by="forecast_coverage")
def forecast_downtime(days):
    return 0, 2 * days["downtime_minutes"].rolling(30).sum().max()


@answer("21.5", misconception="returns the same interval for every service", rejected_by="forecast_coverage")
def forecast_downtime(days):
    return 10, 280


@answer(
    "21.5", misconception="expects one failure per 10**nines trials to be enough", rejected_by="rule_of_three"
)
def trials_needed(nines):
    return 10**nines


@answer("21.5", misconception="always answers for five nines", rejected_by="rule_of_three")
def trials_needed(nines):
    return 300_000


@answer("21.6", misconception="treats registered members as active", rejected_by="registered_is_not_active")
def adoption(members):
    active = (members["registered"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 45, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {
        "active": active.to_dict(),
        "largest_share": totals.max() / totals.sum(),
        "plateau": level if inflection <= weeks.max() else None,
    }


@answer("21.6", misconception="leaves out weeks without transfers", rejected_by="registered_is_not_active")
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 45, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {
        "active": active[active > 0].to_dict(),
        "largest_share": totals.max() / totals.sum(),
        "plateau": level if inflection <= weeks.max() else None,
    }


@answer(
    "21.6",
    misconception="takes the busiest single week for the largest share",
    rejected_by="registered_is_not_active",
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 45, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {
        "active": active.to_dict(),
        "largest_share": members["transfers"].max() / totals.sum(),
        "plateau": level if inflection <= weeks.max() else None,
    }


@answer(
    "21.6",
    misconception="guesses a plateau before the inflection point",
    rejected_by="plateau_needs_inflection",
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 45, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {"active": active.to_dict(), "largest_share": totals.max() / totals.sum(), "plateau": level}


@answer(
    "21.6", misconception="takes the current level for the plateau", rejected_by="plateau_needs_inflection"
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 45, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {
        "active": active.to_dict(),
        "largest_share": totals.max() / totals.sum(),
        "plateau": counts.max() if inflection <= weeks.max() else None,
    }


@answer(
    "21.6",
    misconception="expects exponential growth to continue",
    rejected_by="adoption_in_generated_ledgers",
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    return {"active": active, "largest_share": totals.max() / totals.sum(), "plateau": None}


@answer(
    "21.6",
    misconception="tries only inflection points in the past",
    rejected_by="adoption_in_held_out_ledgers",
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    weeks, counts = active.index.to_numpy(), active.to_numpy()
    fits = []
    for rate in np.arange(0.1, 0.51, 0.02):
        for inflection in np.arange(0, 25, 0.5):
            shape = 1 / (1 + np.exp(-rate * (weeks - inflection)))
            level = shape @ counts / (shape @ shape)
            error = counts - level * shape
            fits.append((error @ error, inflection, level))
    _, inflection, level = min(fits)
    return {
        "active": active.to_dict(),
        "largest_share": totals.max() / totals.sum(),
        "plateau": level if inflection <= weeks.max() else None,
    }


@answer("21.7", misconception="flags the accounts with the most failures", rejected_by="harmless_anomalies")
def suspicious_accounts(accesses):
    worst = accesses.groupby("account")["failures"].sum().nlargest(3)
    return dict.fromkeys(worst.index, "password_guessing")


@answer("21.7", misconception="flags a single odd day", rejected_by="harmless_anomalies")
def suspicious_accounts(accesses):
    symptoms = {
        "stolen_credentials": accesses["night_logins"] >= 10,
        "password_guessing": accesses["failures"] >= 15,
        "replay": accesses["duplicate_requests"] >= 10,
    }
    is_spread = accesses["distinct_locations"] >= 4
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days >= 1], attack)
    return found


@answer("21.7", misconception="ignores the locations", rejected_by="harmless_anomalies")
def suspicious_accounts(accesses):
    symptoms = {
        "stolen_credentials": accesses["night_logins"] >= 10,
        "password_guessing": accesses["failures"] >= 15,
        "replay": accesses["duplicate_requests"] >= 10,
    }
    is_spread = accesses["distinct_locations"] >= 1
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days >= 3], attack)
    return found


@answer("21.7", misconception="finds only long attacks", rejected_by="weakest_attacks")
def suspicious_accounts(accesses):
    symptoms = {
        "stolen_credentials": accesses["night_logins"] >= 10,
        "password_guessing": accesses["failures"] >= 15,
        "replay": accesses["duplicate_requests"] >= 10,
    }
    is_spread = accesses["distinct_locations"] >= 4
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days > 5], attack)
    return found


@answer("21.7", misconception="requires more than four locations", rejected_by="weakest_attacks")
def suspicious_accounts(accesses):
    symptoms = {
        "stolen_credentials": accesses["night_logins"] >= 10,
        "password_guessing": accesses["failures"] >= 15,
        "replay": accesses["duplicate_requests"] >= 10,
    }
    is_spread = accesses["distinct_locations"] > 4
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days >= 3], attack)
    return found


@answer("21.7", misconception="looks only at the last two weeks", rejected_by="attacks_in_held_out_logs")
def suspicious_accounts(accesses):
    symptoms = {
        "stolen_credentials": accesses["night_logins"] >= 10,
        "password_guessing": accesses["failures"] >= 15,
        "replay": accesses["duplicate_requests"] >= 10,
    }
    is_spread = (accesses["distinct_locations"] >= 4) & (accesses["day"] >= 28)
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days >= 3], attack)
    return found


@answer("21.7", misconception="expects one attack of each type", rejected_by="attacks_in_generated_logs")
def suspicious_accounts(accesses):
    symptoms = {
        "stolen_credentials": accesses["night_logins"] >= 10,
        "password_guessing": accesses["failures"] >= 15,
        "replay": accesses["duplicate_requests"] >= 10,
    }
    is_spread = accesses["distinct_locations"] >= 4
    found = {}
    for attack, has_symptom in symptoms.items():
        days = accesses["account"][has_symptom & is_spread].value_counts()
        found |= dict.fromkeys(days.index[days >= 3][:1], attack)
    return found


@answer(
    "21.7", misconception="compares totals, which one account dominates", rejected_by="burst_is_not_growth"
)
def growing_attack_type(accesses):
    attacks = {
        "night_logins": "stolen_credentials",
        "failures": "password_guessing",
        "duplicate_requests": "replay",
    }
    week = accesses["day"] // 7
    first, last = (
        accesses[week == one].groupby("account")[list(attacks)].sum() for one in (week.min(), week.max())
    )
    return attacks[(last.sum() / first.sum()).idxmax()]


@answer("21.7", misconception="names the most common type", rejected_by="burst_is_not_growth")
def growing_attack_type(accesses):
    attacks = {
        "night_logins": "stolen_credentials",
        "failures": "password_guessing",
        "duplicate_requests": "replay",
    }
    return attacks[accesses[list(attacks)].mean().idxmax()]


@answer("21.8", misconception="takes the largest cluster for the fastest", rejected_by="peak_of_the_curve")
def scalability(capacity):
    is_saturated = capacity["dropped"] > 0
    saturated, rest = capacity[is_saturated], capacity[~is_saturated]
    size = saturated["servers"]
    curve = np.polyfit(size, size / saturated["succeeded"], 2)
    limit = rest["servers"] / np.polyval(curve, rest["servers"])
    idle = rest["servers"] * (1 - rest["succeeded"] / limit)
    return {"best_servers": size.max(), "dropped": capacity["dropped"].sum(), "idle_server_hours": idle.sum()}


@answer("21.8", misconception="takes the best observed size for the peak", rejected_by="peak_of_the_curve")
def scalability(capacity):
    is_saturated = capacity["dropped"] > 0
    saturated, rest = capacity[is_saturated], capacity[~is_saturated]
    size = saturated["servers"]
    curve = np.polyfit(size, size / saturated["succeeded"], 2)
    limit = rest["servers"] / np.polyval(curve, rest["servers"])
    idle = rest["servers"] * (1 - rest["succeeded"] / limit)
    return {
        "best_servers": size[saturated["succeeded"].idxmax()],
        "dropped": capacity["dropped"].sum(),
        "idle_server_hours": idle.sum(),
    }


@answer("21.8", misconception="fits the curve to all hours", rejected_by="scalability_in_generated_periods")
def scalability(capacity):
    is_saturated = capacity["dropped"] > 0
    saturated, rest = capacity, capacity[~is_saturated]
    size = saturated["servers"]
    curve = np.polyfit(size, size / saturated["succeeded"], 2)
    limit = rest["servers"] / np.polyval(curve, rest["servers"])
    idle = rest["servers"] * (1 - rest["succeeded"] / limit)
    return {
        "best_servers": round(np.sqrt(curve[2] / curve[0])),
        "dropped": capacity["dropped"].sum(),
        "idle_server_hours": idle.sum(),
    }


@answer("21.8", misconception="assumes linear scaling for idle capacity", rejected_by="idle_and_dropped")
def scalability(capacity):
    is_saturated = capacity["dropped"] > 0
    saturated, rest = capacity[is_saturated], capacity[~is_saturated]
    size = saturated["servers"]
    curve = np.polyfit(size, size / saturated["succeeded"], 2)
    limit = rest["servers"] / np.polyval(curve, 1)
    idle = rest["servers"] * (1 - rest["succeeded"] / limit)
    return {
        "best_servers": round(np.sqrt(curve[2] / curve[0])),
        "dropped": capacity["dropped"].sum(),
        "idle_server_hours": idle.sum(),
    }


@answer(
    "21.8",
    misconception="counts the hours with drops instead of the requests",
    rejected_by="scalability_in_held_out_periods",
)
def scalability(capacity):
    is_saturated = capacity["dropped"] > 0
    saturated, rest = capacity[is_saturated], capacity[~is_saturated]
    size = saturated["servers"]
    curve = np.polyfit(size, size / saturated["succeeded"], 2)
    limit = rest["servers"] / np.polyval(curve, rest["servers"])
    idle = rest["servers"] * (1 - rest["succeeded"] / limit)
    return {
        "best_servers": round(np.sqrt(curve[2] / curve[0])),
        "dropped": is_saturated.sum(),
        "idle_server_hours": idle.sum(),
    }


@answer(
    "21.6", misconception="assumes an inflection point after week 10", rejected_by="plateau_needs_inflection"
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    share = members.groupby("member")["transfers"].sum().max() / members["transfers"].sum()
    t, y = active.index.to_numpy(float), active.to_numpy(float)
    r, t0 = np.meshgrid(np.arange(0.08, 0.55, 0.01), np.arange(10, 60, 0.25))
    f = 1 / (1 + np.exp(-r.ravel()[:, None] * (t - t0.ravel()[:, None])))
    levels = (f @ y) / (f * f).sum(axis=1)
    i = ((levels[:, None] * f - y) ** 2).sum(axis=1).argmin()
    plateau = None if t0.ravel()[i] > t.max() else levels[i]
    return {"active": active, "largest_share": share, "plateau": plateau}


@answer(
    "21.6", misconception="assumes a rate near that of the example", rejected_by="plateau_needs_inflection"
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    share = members.groupby("member")["transfers"].sum().max() / members["transfers"].sum()
    t, y = active.index.to_numpy(float), active.to_numpy(float)
    r, t0 = np.meshgrid(np.arange(0.2, 0.4, 0.01), np.arange(-5, 60, 0.25))
    f = 1 / (1 + np.exp(-r.ravel()[:, None] * (t - t0.ravel()[:, None])))
    levels = (f @ y) / (f * f).sum(axis=1)
    i = ((levels[:, None] * f - y) ** 2).sum(axis=1).argmin()
    plateau = None if t0.ravel()[i] > t.max() else levels[i]
    return {"active": active, "largest_share": share, "plateau": plateau}


@answer(
    "21.7",
    misconception="combines symptoms and locations from different days",
    rejected_by="separate_anomalies",
)
def suspicious_accounts(accesses):
    found = {}
    a = accesses.sort_values(["account", "day"])
    for kind, column, limit in (
        ("stolen_credentials", "night_logins", 12),
        ("password_guessing", "failures", 20),
        ("replay", "duplicate_requests", 12),
    ):
        hit = (a[column] >= limit) & (a.groupby("account")["distinct_locations"].transform("max") >= 4)
        n = hit.groupby(a["account"]).sum()
        found.update(dict.fromkeys(n.index[n >= 5], kind))
    return found


@answer("21.7", misconception="compares absolute growth", rejected_by="growth_is_relative")
def growing_attack_type(accesses):
    names = {
        "night_logins": "stolen_credentials",
        "failures": "password_guessing",
        "duplicate_requests": "replay",
    }
    week = accesses["day"] // 7
    w = accesses.groupby([week, "account"])[list(names)].sum().groupby(level=0).median()
    return names[(w.iloc[-1] - w.iloc[0]).idxmax()]


@answer("21.7", misconception="reports at most three accounts per type", rejected_by="weakest_attacks")
def suspicious_accounts(accesses):
    found = {}
    a = accesses.sort_values(["account", "day"])
    for kind, column, limit in (
        ("stolen_credentials", "night_logins", 12),
        ("password_guessing", "failures", 20),
        ("replay", "duplicate_requests", 12),
    ):
        hit = (a[column] >= limit) & (a["distinct_locations"] >= 4)
        n = hit.groupby(a["account"]).sum()
        found.update(dict.fromkeys(n[n >= 5].nlargest(3).index, kind))
    return found


@answer("21.8", misconception="searches only up to 32 servers", rejected_by="peak_of_the_curve")
def scalability(capacity):
    s = capacity[capacity["dropped"] > 0]
    p = np.polyfit(s["servers"], s["servers"] / s["succeeded"], 2)

    def limit(n):
        return n / np.polyval(p, n)

    grid = np.arange(1, 33)
    best = grid[limit(grid).argmax()]
    c = capacity[capacity["dropped"] == 0]
    idle = (c["servers"] * (1 - c["succeeded"] / limit(c["servers"]))).sum()
    return {"best_servers": best, "dropped": capacity["dropped"].sum(), "idle_server_hours": idle}


@answer("21.5", misconception="adds a fixed margin in minutes", rejected_by="forecast_coverage")
def forecast_downtime(days):
    mean = 30 * days["downtime_minutes"].mean()
    return max(0, 0.3 * mean - 15), 2.5 * mean + 40


@answer(
    "21.6",
    misconception="considers only members who are active in the last week",
    rejected_by="registered_is_not_active",
)
def adoption(members):
    active = (members["transfers"] > 0).groupby(members["week"]).sum()
    totals = members.groupby("member")["transfers"].sum()
    t, y = active.index.to_numpy(float), active.to_numpy(float)
    r, t0 = np.meshgrid(np.arange(0.12, 0.55, 0.005), np.arange(3, 60, 0.2))
    r, t0 = r.ravel(), t0.ravel()
    shape = 1 / (1 + np.exp(-r[:, None] * (t - t0[:, None])))
    k = shape @ y / (shape**2).sum(axis=1)
    best = ((k[:, None] * shape - y) ** 2).sum(axis=1).argmin()
    plateau = None if t0[best] > t.max() else k[best]
    return {
        "active": active,
        "largest_share": totals[
            members["member"][(members["week"] == t.max()) & (members["transfers"] > 0)]
        ].max()
        / totals.sum(),
        "plateau": plateau,
    }
