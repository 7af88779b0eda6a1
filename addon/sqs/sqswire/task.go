package sqswire

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
)

// Task names a move task to any broker.
type Task struct {
	ID        string `json:"taskId"`
	SourceARN string `json:"sourceArn"`
}

// NewTaskID returns a random UUID.
func NewTaskID() string {
	var random [16]byte
	_, _ = rand.Read(random[:]) // it never fails
	return uuidText(random[:], 4)
}

// Handle returns the task's handle, in the form that Amazon SQS uses.
func (t Task) Handle() string {
	encoded, _ := json.Marshal(t) // plain data always encodes
	return base64.StdEncoding.EncodeToString(encoded)
}

// ParseTask is the inverse of Handle.
func ParseTask(handle string) (t Task, ok bool) {
	encoded, err := base64.StdEncoding.DecodeString(handle)
	if err != nil || json.Unmarshal(encoded, &t) != nil {
		return Task{}, false
	}
	return t, t.ID != ""
}
