package config

// QuotaSettings configure how client quotas are measured.
type QuotaSettings struct {
	Windows, WindowSeconds                     int
	ControllerWindows, ControllerWindowSeconds int
	CallbackClass                              string
}

// Quotas returns the settings of client quotas.
func (b *Broker) Quotas() QuotaSettings {
	return QuotaSettings{
		Windows:                 b.values.int("quota.window.num"),
		WindowSeconds:           b.values.int("quota.window.size.seconds"),
		ControllerWindows:       b.values.int("controller.quota.window.num"),
		ControllerWindowSeconds: b.values.int("controller.quota.window.size.seconds"),
		CallbackClass:           b.values.text("client.quota.callback.class"),
	}
}
