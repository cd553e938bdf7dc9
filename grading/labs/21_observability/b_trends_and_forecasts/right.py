"""Right answers for lab 21b, with other estimators than the reference solutions use."""

import math

from grading.authoring.answers import answer

ATTACKS = {
    "night_logins": "stolen_credentials",
    "failures": "password_guessing",
    "duplicate_requests": "replay",
}


@answer("21.5", variant="closed forms")
def forecast_downtime(days):
    months = days["downtime_minutes"].rolling(30).sum()
    return max(0, months.mean() - 2 * months.std()), months.mean() + 2 * months.std()


@answer("21.5", variant="closed forms")
def trials_needed(nines):
    return math.ceil(math.log(0.05) / math.log(1 - 10**-nines))


@answer("21.6", variant="closed forms")
def adoption(members):
    table = members.pivot(index="week", columns="member", values="transfers")
    active = (table > 0).sum(axis=1)
    # For a logistic curve, 1 / active is a linear function of its value some weeks earlier.
    inverse = 1 / active[active > 0].to_numpy()
    slope, intercept = np.polyfit(inverse[:-3], inverse[3:], 1, w=inverse[:-3] ** -2)
    plateau = (1 - slope) / intercept
    return {
        "active": active,
        "largest_share": table.sum().max() / table.sum().sum(),
        "plateau": plateau if 0 < plateau < 2 * active.iloc[-1] else None,
    }


@answer("21.7", variant="closed forms")
def suspicious_accounts(accesses):
    spread = accesses[accesses["distinct_locations"] > 2].groupby("account")
    typical = spread[list(ATTACKS)].median()[spread.size() > 1]
    return typical[typical.max(axis=1) > 10].idxmax(axis=1).map(ATTACKS)


@answer("21.7", variant="closed forms")
def growing_attack_type(accesses):
    weekly = accesses.groupby([accesses["day"] // 7, "account"])[list(ATTACKS)].sum().groupby("day").median()
    return ATTACKS[(weekly.iloc[-1] / weekly.iloc[0]).idxmax()]


@answer("21.8", variant="closed forms")
def scalability(capacity):
    full = capacity[capacity["dropped"] > 0].groupby("servers")["succeeded"].mean()
    size = full.index.to_numpy()
    terms = np.column_stack([size**0, size - 1, size * (size - 1)])
    one, contention, coherency = np.linalg.lstsq(terms, size / full.to_numpy())[0]
    idle = 0
    for row in capacity[capacity["dropped"] == 0].itertuples():
        others = row.servers - 1
        idle += row.servers - row.succeeded * (one + contention * others + coherency * row.servers * others)
    best = math.sqrt((one - contention) / coherency)
    return {"best_servers": best, "dropped": sum(capacity["dropped"]), "idle_server_hours": idle}


@answer("21.5", variant="searches and extremes")
def forecast_downtime(days):
    months = np.convolve(days["downtime_minutes"], np.ones(30), "valid")
    return np.array([months.min(), months.max()])


@answer("21.5", variant="searches and extremes")
def trials_needed(nines):
    return 3 / 0.1**nines


@answer("21.6", variant="searches and extremes")
def adoption(members):
    active = members.groupby("week")["transfers"].apply(np.count_nonzero)
    levels = active.max() * np.geomspace(0.9, 10, 60)[:, None, None, None]
    rates, middles = np.linspace(0.1, 0.5, 21)[:, None, None], np.arange(5, 40, 0.5)[:, None]
    errors = ((levels / (1 + np.exp(-rates * (np.arange(26) - middles))) - active.to_numpy()) ** 2).sum(
        axis=3
    )
    level, _, middle = np.unravel_index(errors.argmin(), errors.shape)
    return {
        "active": dict(active),
        "largest_share": members.groupby("member")["transfers"].sum().max() / members["transfers"].sum(),
        "plateau": levels.flat[level] if middles.flat[middle] < 25 else None,
    }


@answer("21.7", variant="searches and extremes")
def suspicious_accounts(accesses):
    found = {}
    for column, attack in ATTACKS.items():
        accesses["hit"] = (accesses[column] >= 12) & (accesses["distinct_locations"] >= 4)
        hits = accesses.pivot(index="day", columns="account", values="hit")
        found |= dict.fromkeys(hits.columns[hits.rolling(5).sum().max() == 5], attack)
    return found


@answer("21.7", variant="searches and extremes")
def growing_attack_type(accesses):
    correlations = accesses[["day", *ATTACKS]].corr(method="spearman")["day"]
    return ATTACKS[correlations.drop("day").idxmax()]


@answer("21.8", variant="searches and extremes")
def scalability(capacity):
    def shape(size, contention, peak):
        return size / (1 + contention * (size - 1) + (1 - contention) / peak**2 * size * (size - 1))

    full, rest = capacity.query("dropped > 0"), capacity.query("dropped == 0")
    size, served = full["servers"].to_numpy(), full["succeeded"].to_numpy()
    grid = [(contention, peak) for contention in np.arange(0, 0.2, 0.005) for peak in range(4, 41)]
    best = min(grid, key=lambda point: np.log(served / shape(size, *point)).var())
    limit = np.mean(served / shape(size, *best)) * shape(rest["servers"], *best)
    idle = (rest["servers"] * (1 - rest["succeeded"] / limit)).sum()
    return {
        "best_servers": best[1],
        "dropped": (capacity["load"] - capacity["succeeded"]).sum(),
        "idle_server_hours": idle,
    }


@answer("21.5", variant="multiples of the mean")
def forecast_downtime(days):
    x = days["downtime_minutes"].to_numpy(float)
    m = 30 * x.mean()
    return 0.2 * m, 2.8 * m


@answer("21.5", variant="multiples of the mean")
def trials_needed(nines):
    return int(np.ceil(np.log(0.05) / np.log(1 - 10.0**-nines)))


@answer("21.7", variant="looser limits and a trimmed mean")
def suspicious_accounts(accesses):
    found = {}
    a = accesses.sort_values(["account", "day"])
    for kind, column, limit in (
        ("stolen_credentials", "night_logins", 12),
        ("password_guessing", "failures", 20),
        ("replay", "duplicate_requests", 12),
    ):
        hit = (a[column] >= 0.7 * limit) & (a["distinct_locations"] >= 4)
        n = hit.groupby(a["account"]).sum()
        found.update(dict.fromkeys(n.index[n >= 3], kind))
    return found


@answer("21.7", variant="looser limits and a trimmed mean")
def growing_attack_type(accesses):
    names = {
        "night_logins": "stolen_credentials",
        "failures": "password_guessing",
        "duplicate_requests": "replay",
    }
    week = accesses["day"] // 7
    w = (
        accesses.groupby([week, "account"])[list(names)]
        .sum()
        .groupby(level=0)
        .agg(lambda v: v[v <= v.quantile(0.8)].mean())
    )
    return names[(w.iloc[-1] / w.iloc[0]).idxmax()]


@answer("21.5", variant="as wide as the limit allows")
def forecast_downtime(days):
    return 0, 3.6 * 30 * days["downtime_minutes"].mean()


@answer("21.5", variant="as wide as the limit allows")
def trials_needed(nines):
    return 3 * 10**nines


@answer("21.7", variant="adds up capped daily evidence, tuned for recall")
def suspicious_accounts(accesses):
    spread = accesses[accesses["distinct_locations"] > 2]
    evidence = (spread[list(ATTACKS)] / [12, 20, 12] - 0.35).clip(0, 0.5).groupby(spread["account"]).sum()
    return evidence[evidence.max(axis=1) > 0.7].idxmax(axis=1).map(ATTACKS)
